/**
 * Distinguishes the failures of a user's check, so that the shrinker keeps the original one.
 *
 * One check usually tests several conditions, and some of them fail on correct code once an
 * operation is missing. A fingerprint combines evidence of which condition failed and why. It
 * leaves out amounts and ids, because those change when unrelated operations are removed.
 */
import { isDeepStrictEqual } from 'node:util';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { messageOf } from '../../runtime/support/errors.js';
import { DEPTH_MAX, partsOf } from './values.js';

/**
 * Repeats a failed check. Returns its message, the place that threw, and the last field that it
 * read. That field identifies the condition even if the check only returns false.
 */
export function failedCondition<T>(check: (input: T) => unknown, input: T): string {
  let lastField = '';
  let result: unknown;
  try {
    result = check(watched(input, (field) => (lastField = field), new Map()) as T);
  } catch (error) {
    result = error;
  }
  if (result instanceof Promise) result.catch(() => {});
  const frames = (result instanceof Error && result.stack?.match(/^ +at .*/gm)) || [];
  const [place] = frames.join().split(`at ${failedCondition.name} `);
  // Later lines and bracketed lists usually print the state.
  const message = messageOf(result)
    .trim()
    .replace(/\n.*/s, '')
    .replace(/[[{](?![\w -]+\] ).*[\]}]/, '');
  return [withoutNumbers(message), place, withoutNumbers(lastField)].join('\n');
}

/** Lists the changed fields, each with the kind of its new value, as in `.stock fell negative`. */
export function changesOf(
  before: unknown,
  after: unknown,
  depth = 0,
  visited = new Set<unknown>(),
): string[] {
  if (visited.has(after) || isDeepStrictEqual(before, after)) return [];
  if (isData(after)) visited.add(after);
  const old = partsOf(before);
  const parts = depth < DEPTH_MAX && isData(after) ? partsOf(after) : undefined;
  if (parts === undefined) {
    const hasFallen =
      typeof after === 'number' && after < (typeof before === 'number' ? before : 0);
    return [`${hasFallen ? ' fell' : ''} ${kindOf(after)}`];
  }
  // An insertion or a removal shifts unrelated items.
  if (Array.isArray(before) && old?.size !== parts.size) {
    return [parts.size > before.length ? ' grew' : ' shrank'];
  }
  const changes = [...new Set([...parts.keys(), ...(old?.keys() ?? [])])].flatMap((key) => {
    return changesOf(old?.get(key), parts.get(key), depth + 1, visited).map(
      (it) => withoutNumbers(key) + it,
    );
  });
  return [...new Set(changes)].sort();
}

function kindOf(value: unknown): string {
  if (typeof value === 'boolean' || value === null || Number.isNaN(value)) return String(value);
  const isNumber = typeof value === 'number' || typeof value === 'bigint';
  return isNumber && value < 0 ? 'negative' : typeof value;
}

/** Replaces each number, id or list of them with `#`. A minus sign stays. */
function withoutNumbers(text: string): string {
  return text.replace(/\w[\w-]*/g, (it) => (/\d/.test(it) ? '#' : it)).replace(/#([., ]+#)+/g, '#');
}

function isData(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  return [null, Object.prototype, Array.prototype, Map.prototype].includes(prototype);
}

/** Returns a copy whose fields report reads. Unlike a proxy, the copy can be cloned. */
function watched(value: unknown, onRead: (field: string) => void, copies: Map<object, object>) {
  if (!isData(value)) return value;
  const watch = (part: unknown): unknown => watched(part, onRead, copies);
  return getOrAdd(copies, value, (): object => {
    if (Array.isArray(value)) return value.map(watch);
    if (value instanceof Map) return new Map([...value].map(([key, it]) => [key, watch(it)]));
    const copy = Object.create(Object.getPrototypeOf(value));
    for (let [field, part] of Object.entries(value)) {
      const get = (): unknown => {
        onRead(field);
        return watch(part);
      };
      const set = (next: unknown): unknown => (part = next);
      Object.defineProperty(copy, field, { get, set, enumerable: true, configurable: true });
    }
    return copy;
  });
}
