/**
 * Counts words, and shows how an app works on bytes. `mapBytes` emits each word as a range of the
 * input, and with `combine = 'sum'` the engine counts the ranges in a hash table. No string is
 * allocated per occurrence.
 */
import type { EmitBytes } from '../app.js';
import { forEachWord } from '../input/words.js';

/** A word never spans lines, so a file can be split at any line. */
export const splittable = true;

export const combine = 'sum';

export function mapBytes(_file: string, bytes: Uint8Array, emit: EmitBytes): undefined {
  forEachWord(bytes, emit);
}

export function reduce(_word: string, counts: readonly unknown[]): string {
  let total = 0;
  for (const count of counts) total += Number(count);
  return String(total);
}
