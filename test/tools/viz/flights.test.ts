import { test } from 'tap';
import { Flights } from '../../../src/tools/viz/model/flights.js';

test('flights: a message is still delivered after the older events were discarded', (t) => {
  const flights = new Flights();
  const link = { from: 'a', to: 'b', kind: 'custom', rpc: 'none', correlation: 0 } as const;
  const event = { ...link, at: 0, seq: 0, actor: 'a', message: 1, sizeBytes: 0 };
  flights.event({ ...event, type: 'send' }, 15);
  flights.drop(10);
  flights.event({ ...event, type: 'deliver' }, 6);
  t.match(flights.all, [{ sentPosition: 5, endPosition: 6, end: 'delivered' }]);
  t.end();
});
