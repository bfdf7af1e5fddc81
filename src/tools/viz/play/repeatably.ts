/** Gives a user's code the same times and random ids in every replay of a step. */
import { stream } from '../../../runtime/random/prng.js';
import { fakeGlobals } from '../../replicated-sim/fake-globals.js';

/** Calls `run` with the clock at `time`, and with random numbers that depend only on `time`. */
export function repeatably<T>(time: number, run: () => T): T {
  const random = stream(BigInt(time), 'player');
  const digit = (): string => random.below(16).toString(16);
  const fakes = {
    randomUUID: () => 'xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx'.replaceAll('x', digit),
    getRandomValues(array: Uint8Array): Uint8Array {
      array.set(array.map(() => random.uint32()));
      return array;
    },
  };
  Object.assign(crypto, fakes);
  try {
    return fakeGlobals(
      () => time,
      () => random.uint32() / 2 ** 32,
    )(run);
  } finally {
    for (const name of Object.keys(fakes)) Reflect.deleteProperty(crypto, name);
  }
}
