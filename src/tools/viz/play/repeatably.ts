/** Gives a user's code the same times and random ids in every replay of a step. */
import { simulatedSource, withSource } from '../../../runtime/globals/sources.js';
import { stream } from '../../../runtime/random/prng.js';

/** Calls `run` with the clock at `time`, and with random numbers that depend only on `time`. */
export function repeatably<T>(time: number, run: () => T): T {
  const random = stream(BigInt(time), 'player');
  const source = simulatedSource({
    startMs: 0,
    elapsedMicros: () => 1000 * time,
    numbers: () => random,
    bytes: () => random,
  });
  return withSource(source, run);
}
