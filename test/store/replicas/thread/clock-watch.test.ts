import { type Test, test } from 'tap';
import type { ClusterClock } from '../../../../src/runtime/router/thread-directory.js';
import { ClockWatch } from '../../../../src/store/replicas/thread/clock-watch.js';

const SECOND = 1_000_000;
const HOUR = 3600 * SECOND;
const NOON = 1_800_000_000 * SECOND;

function machine(t: Test, cluster: ClusterClock) {
  const is = { steady: 0, unix: NOON, cluster };
  const watch = new ClockWatch({
    now: () => is.steady,
    unixMs: () => is.unix / 1000,
    clusterClock: () => is.cluster,
    onChange: () => {},
  });
  t.teardown(() => watch.close());
  return { is, watch };
}

test('clock watch: the next reading shows a step, and ignores jitter', (t) => {
  const { is, watch } = machine(t, 'alone');
  const first = watch.read();
  is.unix += 9000;
  t.equal(watch.read(), first);
  is.unix = NOON - 2 * HOUR;
  t.has(watch.read(), { epochMicros: NOON - 2 * HOUR });
  t.end();
});

test('clock watch: in a cluster only the agreed time counts', (t) => {
  const { is, watch } = machine(t, undefined);
  t.equal(watch.read().errorMicros, Number.POSITIVE_INFINITY);
  is.cluster = { epochMicros: NOON - HOUR, errorMicros: 7000 };
  is.unix += 8 * HOUR;
  t.same(watch.read(), is.cluster);
  t.end();
});
