import { test } from 'tap';
import { ProcessClock } from '../../../src/runtime/host/clock.js';

const MILLI = 1000;
const SECOND = 1_000_000;
const HOUR = 3600 * SECOND;

/** A machine whose uptime has the given resolution. Without a resolution, it has no uptime. */
function machineWith(resolution: number | undefined) {
  const micros = { steady: 0, unix: 1_800_000_000 * SECOND, up: 50.37 * SECOND };
  return {
    micros,
    suspend: (by: number): void => {
      micros.unix += by;
      micros.up += by;
    },
    thread: () =>
      new ProcessClock({
        steadyMicros: () => micros.steady,
        unixMs: () => micros.unix / MILLI,
        upSeconds: () => resolution && (resolution * Math.floor(micros.up / resolution)) / SECOND,
      }),
  };
}

for (const resolution of [10 * MILLI, SECOND]) {
  test(`clock: a suspension counts, and a set clock does not, at ${resolution} µs`, async (t) => {
    const { micros, suspend, thread } = machineWith(resolution);
    const clock = thread();
    for (const step of [HOUR, -2 * HOUR, 700 * MILLI]) {
      micros.unix += step;
      t.equal(clock.now(), 0);
    }
    const short = 3 * resolution + 7 * MILLI;
    suspend(short);
    t.equal(clock.now(), short);
    suspend(HOUR);
    micros.unix += HOUR;
    const missed = short + HOUR - clock.now();
    t.ok(missed >= 0 && missed <= 3 * resolution, 'both at once count as no more than the first');
  });
}

test('clock: without an uptime, a suspension looks like a set clock', async (t) => {
  const { suspend, thread } = machineWith(undefined);
  const clock = thread();
  suspend(HOUR);
  t.equal(clock.now(), 0);
});

test('clock: all threads count each suspension once, also one during their start', async (t) => {
  const { suspend, thread } = machineWith(SECOND);
  const [main, idle] = [thread(), thread()];
  idle.join(main.share());
  suspend(HOUR);
  t.equal(main.now(), HOUR);
  const shared = main.share();
  suspend(HOUR);
  const late = thread();
  late.join(shared);
  t.same([late.now(), idle.now(), main.now()], [2 * HOUR, 2 * HOUR, 2 * HOUR]);
});
