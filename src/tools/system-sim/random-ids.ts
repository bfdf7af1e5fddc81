/**
 * The values of `crypto` in a simulation, which most code uses as ids. Each call has a random
 * stream of its own, so an id never repeats, and does not change the numbers of `Math.random()`.
 */
import { type Prng, type Seed, stream } from '../../runtime/random/prng.js';

/** The owners of ids other than the actors. No actor's name contains a `#`. */
export const ID_OWNERS = { stubs: '#stubs', checks: '#checks', load: '#load', migrate: '#migrate' };

export interface RandomIds {
  randomUUID(): string;
  getRandomValues(array: ArrayBufferView): ArrayBufferView;
}

/** Returns the stream of one call. `count` is the number of the owner's earlier calls. */
export function idStream(seed: Seed, owner: string, count: number): Prng {
  return stream(seed, `id ${count} of ${owner}`);
}

/** Returns the replacements for the methods of `crypto`. Each call of one calls `nextId` once. */
export function randomIds(nextId: () => Prng): RandomIds {
  return {
    randomUUID(): string {
      const random = nextId();
      const digit = (letter: string): number => {
        return letter === 'y' ? 8 + random.below(4) : random.below(16);
      };
      const version4 = 'xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx';
      return version4.replace(/[xy]/g, (letter) => digit(letter).toString(16));
    },
    getRandomValues(array: ArrayBufferView): ArrayBufferView {
      const random = nextId();
      const bytes = new Uint8Array(array.buffer, array.byteOffset, array.byteLength);
      bytes.set(bytes.map(() => random.uint32()));
      return array;
    },
  };
}
