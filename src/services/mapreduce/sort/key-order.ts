/**
 * Keys are ordered by their UTF-8 bytes, which is also the order of their code points. JavaScript's
 * `sort()` compares UTF-16 code units, which gives a different order.
 */

/** With surrogates, the order of UTF-16 code units can differ from the order of UTF-8 bytes. */
export const SURROGATE = /[\ud800-\udfff]/;

/** Compares two strings by their UTF-8 bytes. */
export function compareStrings(a: string, b: string): number {
  if (a === b) return 0;
  if (!SURROGATE.test(a) && !SURROGATE.test(b)) return a < b ? -1 : 1;
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}
