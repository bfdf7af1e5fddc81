import { type Test, test } from 'tap';
import type { ClusterClock } from '../../src/router/thread-directory.js';
import { ClockWatch } from '../../src/rsm/clock-watch.js';

const SECOND = 1_000_000;
const HOUR = 3600 * SECOND;
const NOON = 1_800_000_000 * SECOND;

function machine(t: Test, cluster: ClusterClock, hasUptime = true) {
  const is = { steady: 0, unix: NOON, up: 50 * SECOND, cluster };
  const watch = new ClockWatch({
    now: () => is.steady,
    unixMs: () => is.unix / 1000,
    clusterClock: () => is.cluster,
    onChange: () => {},
    upSeconds: () => (hasUptime ? is.up / SECOND : undefined),
  });
  t.teardown(() => watch.close());
  const suspend = (micros: number): void => {
    is.unix += micros;
    // Some systems round the uptime to seconds.
    is.up += micros + SECOND / 2;
  };
  return { is, watch, suspend };
}

test('clock watch: the next reading shows a step or a suspension, and ignores jitter', (t) => {
  const { is, watch, suspend } = machine(t, 'alone');
  const first = watch.read();
  is.unix += 9000;
  t.equal(watch.read(), first);
  is.unix = NOON - 2 * HOUR;
  t.has(watch.read(), { epochMicros: NOON - 2 * HOUR, sleptMicros: 0 });
  suspend(HOUR);
  t.has(watch.read(), { epochMicros: NOON - HOUR, sleptMicros: HOUR });
  t.end();
});

test('clock watch: without an uptime, a suspension reads as a step', (t) => {
  const { watch, suspend } = machine(t, 'alone', false);
  suspend(HOUR);
  t.has(watch.read(), { epochMicros: NOON + HOUR, sleptMicros: 0 });
  t.end();
});

test('clock watch: in a cluster only the agreed time counts, and a suspension voids it', (t) => {
  const { is, watch, suspend } = machine(t, undefined);
  t.equal(watch.read().errorMicros, Number.POSITIVE_INFINITY);
  is.cluster = { epochMicros: NOON - HOUR, errorMicros: 7000 };
  is.unix += 8 * HOUR;
  t.same(watch.read(), { ...is.cluster, sleptMicros: 0 });
  suspend(HOUR);
  t.has(watch.read(), { sleptMicros: HOUR, errorMicros: Number.POSITIVE_INFINITY });
  t.end();
});
