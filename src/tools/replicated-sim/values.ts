/** Shows users' values in messages. */
import { inspect, isDeepStrictEqual } from 'node:util';
import { ComparableTemporal } from '../../runtime/structured/structured-reader.js';

const VALUE_CHARS = 100;
const CHANGES_MAX = 6;
export const DEPTH_MAX = 8;

export function show(value: unknown): string {
  const text = inspect(value, { depth: 4, breakLength: Infinity, compact: true });
  return text.length > VALUE_CHARS ? `${text.slice(0, VALUE_CHARS)}…` : text;
}

/** Shows a state. If it is too long, shows the parts that differ from the previous state. */
export function showState(name: string, state: unknown, previous: unknown): string {
  const whole = show(state);
  if (whole.length <= VALUE_CHARS) return `${name} ${whole}`;
  const changes: string[] = [];
  for (const { path, actual } of differences(name, state, previous, 0)) {
    if (changes.length === CHANGES_MAX) return `${changes.join(', ')} and more changes`;
    changes.push(`${path} = ${show(actual)}`);
  }
  return changes.join(', ') || `${name} unchanged`;
}

/** Describes a difference, as in `state.ann is 5 instead of 7`. Undefined if there is none. */
export function difference(path: string, actual: unknown, expected: unknown): string | undefined {
  const [first] = differences(path, actual, expected, 0);
  return first && `${first.path} is ${show(first.actual)} instead of ${show(first.expected)}`;
}

/** Yields the innermost parts that differ. Long strings lose most of their common prefix. */
function* differences(
  path: string,
  actual: unknown,
  expected: unknown,
  depth: number,
): Generator<{ path: string; actual: unknown; expected: unknown }> {
  if (isDeepStrictEqual(actual, expected)) return;
  if (typeof actual === 'string' && typeof expected === 'string') {
    let same = 0;
    while (actual[same] === expected[same]) same++;
    const start = same - VALUE_CHARS / 2;
    const tail = (text: string): string => (start > 0 ? `…${text.slice(start)}` : text);
    yield { path, actual: tail(actual), expected: tail(expected) };
    return;
  }
  const [ours, theirs] = [partsOf(actual), partsOf(expected)];
  const keys = ours && theirs && depth < DEPTH_MAX ? [...ours.keys(), ...theirs.keys()] : [];
  const changed = new Set(keys.filter((it) => !isDeepStrictEqual(ours?.get(it), theirs?.get(it))));
  if (changed.size === 0) yield { path, actual, expected };
  for (const key of changed)
    yield* differences(path + key, ours?.get(key), theirs?.get(key), depth + 1);
}

export function partsOf(value: unknown): ReadonlyMap<string, unknown> | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  if (value instanceof ComparableTemporal) return undefined;
  if (value instanceof Map)
    return new Map([...value].map(([key, it]) => [`.get(${show(key)})`, it]));
  const pathOf = (key: string): string => (Array.isArray(value) ? `[${key}]` : `.${key}`);
  return new Map(Object.entries(value).map(([key, it]) => [pathOf(key), it]));
}
