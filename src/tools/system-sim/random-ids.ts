/**
 * The values of `crypto` in a simulation, which most code uses as ids. Each call has a random
 * stream of its own, so an id never repeats, and does not change the numbers of `Math.random()`.
 */
import { type Prng, type Seed, stream } from '../../runtime/random/prng.js';

/** The owners of ids other than the actors. No actor's name contains a `#`. */
export const ID_OWNERS = { stubs: '#stubs', checks: '#checks', load: '#load', migrate: '#migrate' };

/** Returns the stream of one call. `count` is the number of the owner's earlier calls. */
export function idStream(seed: Seed, owner: string, count: number): Prng {
  return stream(seed, `id ${count} of ${owner}`);
}
