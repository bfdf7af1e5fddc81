/**
 * Builds an inverted index: for each word, the number of files that contain it and their names. A
 * file is listed by its base name, or by its path if several files share that base name.
 */
import type { EmitBytes } from '../app.js';
import { forEachWord } from '../input/words.js';
import { compareStrings, SURROGATE } from '../sort/key-order.js';

/** Files can be split, because `reduce` removes duplicate names. */
export const splittable = true;

export function mapBytes(_file: string, bytes: Uint8Array, emit: EmitBytes): undefined {
  forEachWord(bytes, emit);
}

/** Returns the value of a file's words. `shared` has the base names of more than one file. */
export function nameOf(file: string, shared: ReadonlySet<string>): string {
  const base = file.slice(file.lastIndexOf('/') + 1);
  return shared.has(base) ? file : base;
}

export function reduce(_word: string, names: readonly unknown[]): string {
  // Try the native sort first: it is far faster, and a word can occur in thousands of files.
  const files = names
    .map(String)
    .sort()
    .filter((name, at, all) => at === 0 || name !== all[at - 1]);
  const list = files.join(',');
  return `${files.length} ${SURROGATE.test(list) ? files.sort(compareStrings).join(',') : list}`;
}
