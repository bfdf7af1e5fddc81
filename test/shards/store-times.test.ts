import { test } from 'tap';
import { timedOptions } from '../../src/shards/store-times.js';

function millisOf(...given: Parameters<typeof timedOptions>): number[] {
  const { electionMinMicros, heartbeatMicros, reserveMicros } = timedOptions(...given);
  return [electionMinMicros, heartbeatMicros, reserveMicros].map((micros) => micros / 1000);
}

test('store times: the reserve waits a fifth of a heartbeat, 20 ms at most, or as is said', (t) => {
  t.same(millisOf({}, false), [300, 100, 20]);
  t.same(millisOf({}, true), [600, 100, 20]);
  t.same(millisOf({ electionMs: [30, 60] }, true), [30, 10, 2]);
  t.same(millisOf({ electionMs: [3000, 6000] }, false), [3000, 1000, 20]);
  t.same(millisOf({ options: { reserveMicros: 0 } }, false), [300, 100, 0]);
  t.end();
});
