/** The clocks and the random numbers that a user's system sees in a simulation. */
import { type Prng, stream } from '../../runtime/random/prng.js';
import { replaceTemporalNow, temporalNowAt } from '../../runtime/support/temporal-now.js';
import { fakeGlobals } from '../replicated-sim/fake-globals.js';
import { ID_OWNERS, idStream, type RandomIds, randomIds } from './random-ids.js';

/** `Date.now()` at the start of each run. A round number, so that times are easy to read. */
export const EPOCH_MS = 1_900_000_000_000;

/**
 * An actor may store or send an error with its stack. A longer stack than this default would reach
 * the simulator's caller, which differs between a run and its repetition.
 */
const STACK_FRAMES = 10;

/** Calls `run` with the simulated clocks, `Math.random` and `crypto`. */
export type WithGlobals = <T>(run: () => T) => T;

/** The values behind the simulated globals. */
export interface Sources {
  elapsedMs(): number;
  readonly random: Pick<Prng, 'uint32'>;
  /** Returns the stream for one call of `crypto`. */
  nextId(): Prng;
}

/** What a module can read while it loads. Each such value is the same in all runs. */
export type LoadInput = 'time' | 'random' | 'id';

/** A bare JavaScript context has neither `performance` nor `crypto`. */
const monotonic: { now(): number } = globalThis.performance ?? { now: () => 0 };
const webCrypto = (globalThis.crypto ?? {}) as RandomIds;

export function simulatedGlobals({ elapsedMs, random, nextId }: Sources): WithGlobals {
  const unixMs = (): number => EPOCH_MS + Math.floor(elapsedMs());
  const withDate = fakeGlobals(unixMs, () => random.uint32() / 2 ** 32);
  const ids = randomIds(nextId);
  return (run) => {
    const { now } = monotonic;
    const { stackTraceLimit } = Error;
    const realIds = replaceIds(ids);
    replaceNow(elapsedMs);
    Error.stackTraceLimit = STACK_FRAMES;
    try {
      return withDate(run);
    } finally {
      replaceIds(realIds);
      replaceNow(now);
      Error.stackTraceLimit = stackTraceLimit;
    }
  };
}

/** The fake clock of tap makes the method read-only. */
function replaceNow(value: () => number): void {
  if (!Reflect.set(monotonic, 'now', value)) Object.defineProperty(monotonic, 'now', { value });
}

/** Returns the methods that `crypto` had before. */
function replaceIds(ids: RandomIds): RandomIds {
  const { randomUUID, getRandomValues } = webCrypto;
  webCrypto.randomUUID = ids.randomUUID;
  webCrypto.getRandomValues = ids.getRandomValues;
  return { randomUUID, getRandomValues };
}

/**
 * Loads a module at the time at which each run starts, and with the same random numbers on every
 * thread. The module may keep a function, as in `const { now } = Date`. After the load, such a
 * function therefore calls the global that is current, which during a run is the simulated one.
 */
export async function loadSimulated<T>(
  load: () => Promise<T>,
  onRead?: (input: LoadInput) => void,
): Promise<T> {
  const prng = stream(0, 'load');
  let idCount = 0;
  const ids = randomIds(() => idStream(0, ID_OWNERS.load, idCount++));
  let isLoading = true;
  const isReadAtLoad = (input: LoadInput): boolean => {
    if (isLoading) onRead?.(input);
    return isLoading;
  };
  // biome-ignore lint/plugin: the result must follow the global, which each run replaces.
  const unixMs = (): number => (isReadAtLoad('time') ? EPOCH_MS : Date.now());
  const random = (): number => (isReadAtLoad('random') ? prng.uint32() / 2 ** 32 : Math.random());
  const real = { Date, random: Math.random, now: monotonic.now };
  globalThis.Date = fakeGlobals(unixMs, random)(() => Date);
  const restoreNow = replaceTemporalNow(temporalNowAt(unixMs));
  Math.random = random;
  monotonic.now = () => (isReadAtLoad('time') ? 0 : monotonic.now());
  const realIds = replaceIds({
    randomUUID: () => (isReadAtLoad('id') ? ids : webCrypto).randomUUID(),
    getRandomValues: (array) => (isReadAtLoad('id') ? ids : webCrypto).getRandomValues(array),
  });
  try {
    return await load();
  } finally {
    isLoading = false;
    globalThis.Date = real.Date;
    restoreNow();
    Math.random = real.random;
    monotonic.now = real.now;
    replaceIds(realIds);
  }
}
