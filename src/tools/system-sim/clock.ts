/** The clocks and the random numbers that a user's system sees in a simulation. */
import { type Prng, stream } from '../../runtime/random/prng.js';
import { fakeGlobals } from '../replicated-sim/fake-globals.js';

/** `Date.now()` at the start of each run. A round number, so that times are easy to read. */
export const EPOCH_MS = 1_900_000_000_000;

/**
 * An actor may store or send an error with its stack. A longer stack than this default would reach
 * the simulator's caller, which differs between a run and its repetition.
 */
const STACK_FRAMES = 10;

/** Calls `run` with the simulated `Date`, `performance.now` and `Math.random`. */
export type WithGlobals = <T>(run: () => T) => T;

/** A bare JavaScript context has no `performance`. */
const monotonic: { now(): number } = globalThis.performance ?? { now: () => 0 };

export function simulatedGlobals(
  elapsedMs: () => number,
  random: Pick<Prng, 'uint32'>,
): WithGlobals {
  const unixMs = (): number => EPOCH_MS + Math.floor(elapsedMs());
  const withDate = fakeGlobals(unixMs, () => random.uint32() / 2 ** 32);
  return (run) => {
    const { now } = monotonic;
    const { stackTraceLimit } = Error;
    monotonic.now = elapsedMs;
    Error.stackTraceLimit = STACK_FRAMES;
    try {
      return withDate(run);
    } finally {
      monotonic.now = now;
      Error.stackTraceLimit = stackTraceLimit;
    }
  };
}

/**
 * Loads a module at the time at which each run starts, and with the same random numbers on every
 * thread. The module may keep a function, as in `const { now } = Date`. After the load, such a
 * function therefore calls the global that is current, which during a run is the simulated one.
 */
export async function loadSimulated<T>(load: () => Promise<T>): Promise<T> {
  const prng = stream(0, 'load');
  let isLoading = true;
  // biome-ignore lint/plugin: the result must follow the global, which each run replaces.
  const unixMs = (): number => (isLoading ? EPOCH_MS : Date.now());
  const random = (): number => (isLoading ? prng.uint32() / 2 ** 32 : Math.random());
  const real = { Date, random: Math.random, now: monotonic.now };
  globalThis.Date = fakeGlobals(unixMs, random)(() => Date);
  Math.random = random;
  monotonic.now = () => (isLoading ? 0 : monotonic.now());
  try {
    return await load();
  } finally {
    isLoading = false;
    globalThis.Date = real.Date;
    Math.random = real.random;
    monotonic.now = real.now;
  }
}
