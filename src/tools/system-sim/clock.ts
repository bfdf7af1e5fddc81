/** The clocks and the random numbers that a user's system sees in a simulation. */
import {
  enterSource,
  leaveSource,
  type SimulatedInputs,
  simulatedSource,
  withSource,
} from '../../runtime/globals/sources.js';
import { stream } from '../../runtime/random/prng.js';
import { ID_OWNERS, idStream } from './random-ids.js';

/** `Date.now()` at the start of each run. A round number, so that times are easy to read. */
export const EPOCH_MS = 1_900_000_000_000;

/**
 * An actor may store or send an error with its stack. A longer stack than this default would reach
 * the simulator's caller, which differs between a run and its repetition.
 */
const STACK_FRAMES = 10;

/** Calls `run` with the simulated clocks, `Math.random` and `crypto`. */
export type WithGlobals = <T>(run: () => T) => T;

/** What a module can read while it loads. Each such value is the same in all runs. */
export type LoadInput = 'time' | 'random' | 'id';

export function simulatedGlobals(inputs: Omit<SimulatedInputs, 'startMs'>): WithGlobals {
  const source = simulatedSource({ startMs: EPOCH_MS, ...inputs });
  return (run) => {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = STACK_FRAMES;
    try {
      return withSource(source, run);
    } finally {
      Error.stackTraceLimit = stackTraceLimit;
    }
  };
}

/**
 * Loads a module at the time at which each run starts, and with the same random numbers on every
 * thread.
 */
export async function loadSimulated<T>(
  load: () => Promise<T>,
  onRead?: (input: LoadInput) => void,
): Promise<T> {
  const prng = stream(0, 'load');
  let idCount = 0;
  const reported = <Value>(input: LoadInput, value: Value): Value => {
    onRead?.(input);
    return value;
  };
  const source = simulatedSource({
    startMs: EPOCH_MS,
    elapsedMicros: () => reported('time', 0),
    numbers: () => reported('random', prng),
    bytes: () => reported('id', idStream(0, ID_OWNERS.load, idCount++)),
  });
  enterSource(source);
  try {
    return await load();
  } finally {
    leaveSource();
  }
}
