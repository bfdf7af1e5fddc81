/** Finds the plain data inside a user's value, and keeps an actor's initial data unchanged. */
import { copyData } from '../../../../actors/copy-data.js';
import { builtInClassOf } from '../../../runtime/structured/structured-writer.js';

/**
 * Returns the data as it was before any action changed it. One start uses one such function.
 * `origin` says whether the module has declared the data, or a function has just returned it.
 */
export type FreshData = <T>(data: T, origin: 'declared' | 'returned') => T;

/**
 * Calls `visit` once for each object in a value, before its parts. It calls no getter, and by
 * default does not look inside an instance of a class.
 */
export function visitObjects(
  value: unknown,
  visit: (object: object) => void,
  hasFields = isPlainObject,
): void {
  const seen = new Set<unknown>();
  const queue = [value];
  for (const next of queue) {
    const isObject = typeof next === 'function' || (typeof next === 'object' && next !== null);
    if (!isObject || seen.has(next)) continue;
    seen.add(next);
    visit(next);
    if (next instanceof Map) for (const entry of next) queue.push(...entry);
    else if (next instanceof Set || Array.isArray(next)) for (const it of next) queue.push(it);
    else if (hasFields(next)) {
      for (const key of Object.keys(next)) {
        queue.push(Object.getOwnPropertyDescriptor(next, key)?.value);
      }
    }
  }
}

/** Each start gets its own copy, because other actors and later starts use the same module. */
export function copiedData(): FreshData {
  const copies = new Map<object, object>();
  return (data, origin) => {
    // A new closure or instance may refer to the objects next to it, which copies would not be.
    const isCopied = origin === 'declared' || !holdsCode(data);
    return isCopied ? copyData(data, copies) : data;
  };
}

function holdsCode(data: unknown): boolean {
  let isFound = false;
  visitObjects(data, (object) => {
    isFound ||= !isPlainObject(object) && builtInClassOf(object) === undefined;
  });
  return isFound;
}

export function isPlainObject(value: object): boolean {
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}
