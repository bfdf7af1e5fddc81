/** Shows users' values in messages. */
import { inspect, isDeepStrictEqual } from 'node:util';

const VALUE_CHARS = 100;
export const DEPTH_MAX = 8;

export function show(value: unknown): string {
  const text = inspect(value, { depth: 4, breakLength: Infinity, compact: true });
  return text.length > VALUE_CHARS ? `${text.slice(0, VALUE_CHARS)}…` : text;
}

/** Describes a difference, as in `state.ann is 5 instead of 7`. Undefined if there is none. */
export function difference(
  path: string,
  actual: unknown,
  expected: unknown,
  depth = 0,
): string | undefined {
  if (isDeepStrictEqual(actual, expected)) return undefined;
  const [ours, theirs] = [partsOf(actual), partsOf(expected)];
  if (ours !== undefined && theirs !== undefined && depth < DEPTH_MAX) {
    for (const key of new Set([...ours.keys(), ...theirs.keys()])) {
      const found = difference(path + key, ours.get(key), theirs.get(key), depth + 1);
      if (found !== undefined) return found;
    }
  }
  return `${path} is ${show(actual)} instead of ${show(expected)}`;
}

export function partsOf(value: unknown): ReadonlyMap<string, unknown> | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  if (value instanceof Map)
    return new Map([...value].map(([key, it]) => [`.get(${show(key)})`, it]));
  const pathOf = (key: string): string => (Array.isArray(value) ? `[${key}]` : `.${key}`);
  return new Map(Object.entries(value).map(([key, it]) => [pathOf(key), it]));
}
