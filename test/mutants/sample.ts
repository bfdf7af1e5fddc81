/** Samples mutants by seed, in proportion to the number of mutants in each file. */
import { stream } from '../../src/runtime/random/prng.js';
import type { Mutant } from './mutant.js';

/**
 * All of them in the order in which they are taken; any beginning is spread over the files. Each
 * draws its own place, so that a change of the sources moves few others.
 */
export function drawOrder(all: readonly Mutant[], seed: number): readonly Mutant[] {
  const draw = (name: string): number => stream(BigInt(seed), name).uint32() / 2 ** 32;
  const files = new Map<string, (readonly [Mutant, drawn: number])[]>();
  for (const mutant of all) {
    const of = files.get(mutant.file) ?? [];
    of.push([mutant, draw(mutant.id)]);
    files.set(mutant.file, of);
  }
  const placed = [...files].flatMap(([file, of]) => {
    // Somewhere in each of as many equal parts of the way as the file has mutants.
    const shift = draw(file);
    of.sort(([, a], [, b]) => a - b);
    return of.map(([mutant], at) => ({ mutant, at: (at + shift) / of.length }));
  });
  return placed.sort((a, b) => a.at - b.at).map(({ mutant }) => mutant);
}
