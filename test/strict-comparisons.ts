/**
 * The comparisons behind `t.same`, `t.has`, `t.hasStrict` and `t.match`. `build/tap.mjs` gives them
 * to tap instead of its own, which accept values that a test's author does not expect to pass:
 *
 * - Values of different types are never equal here, such as `null` and `undefined`, or 1 and '1'.
 * - An array, a map or a set matches only a collection of the same kind.
 * - An array in a pattern gives the exact length. Tap's `[]` matches any array. To check only some
 *   properties of an array, name them in an object, such as `{ 0: first }` or `{ length: 3 }`.
 * - An empty object, map or set in a pattern matches only an empty one.
 */
import { Format, Has, HasStrict, Match, Same, type SameOptions } from 'tcompare';

export { matchOnly, matchOnlyStrict, matchStrict, strict } from 'tcompare';

interface Comparison {
  readonly match: boolean;
  readonly diff: string;
}

type Compare = (found: unknown, wanted: unknown, options?: object) => Comparison;

function kindOf(value: unknown): string {
  if (value === null) return 'null';
  if (typeof value !== 'object') return typeof value;
  const format = new Format(value);
  if (format.isMap()) return 'map';
  if (format.isSet()) return 'set';
  return format.isArray() ? 'array' : 'object';
}

/** The number of items in a collection, or of properties in an object. */
function sizeOf(value: object): number {
  if (value instanceof Map || value instanceof Set) return value.size;
  return (kindOf(value) === 'array' ? (value as unknown[]) : Object.keys(value)).length;
}

/** Returns true for the differences that tap overlooks. */
function isMismatch(found: unknown, wanted: unknown, isPattern: boolean): boolean {
  // In a pattern, these stand for many values: `/text/`, `Number` or `TypeError`.
  if (wanted instanceof RegExp || typeof wanted === 'function') return false;
  const kind = kindOf(wanted);
  const namesProperties = isPattern && kind === 'object' && sizeOf(wanted as object) > 0;
  if (kind !== kindOf(found)) return !(namesProperties && kindOf(found) === 'array');
  if (wanted === null || typeof wanted !== 'object' || wanted instanceof Error) return false;
  const isExact = kind === 'array' || sizeOf(wanted) === 0;
  return isExact && sizeOf(found as object) !== sizeOf(wanted);
}

function stricter(Lenient: typeof Same): Compare {
  class Strict extends Lenient {
    override test(): ReturnType<Same['test']> {
      return isMismatch(this.object, this.expect, Lenient !== Same) ? false : super.test();
    }
  }
  return (found, wanted, options) => {
    const comparison = new Strict(found, { ...options, expect: wanted } as SameOptions);
    // Printing compares the nested values, so it must come first.
    const diff = comparison.print();
    return { match: comparison.match, diff };
  };
}

export const same: Compare = stricter(Same);
export const has: Compare = stricter(Has);
export const hasStrict: Compare = stricter(HasStrict);
export const match: Compare = stricter(Match);
