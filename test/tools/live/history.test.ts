import { test } from 'tap';
import { History } from '../../../src/tools/live/history.js';

test("a full history drops old events, but keeps an idle actor's state and chart", (t) => {
  const history = new History();
  const sample = { actor: 'a', type: 'state', incarnation: 1, machine: 'm', context: {} } as const;
  history.add([{ ...sample, at: 0, seq: 0, value: 'first', chart: '{}' }], 100);
  history.add([{ ...sample, at: 1, seq: 1, value: 'second' }], 100);
  t.match(history.events(), [{ value: 'first' }, { value: 'second' }]);
  for (let at = 2; at < 10; at++)
    history.add([{ at, seq: at, actor: '', type: 'mark', text: '' }], 400_000);
  t.match(history.events(), [{ at: 7, value: 'second', chart: '{}' }, { at: 8 }, { at: 9 }]);
  t.end();
});
