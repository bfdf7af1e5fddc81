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
  seen = new Set<unknown>(),
  hasFields = isPlainObject,
): void {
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

/** For actors that share a module. Each start gets its own copy. */
export function copiedData(): FreshData {
  const copies = new Map<object, object>();
  return (data, origin) => {
    // A new closure or instance may refer to the objects next to it, which copies would not be.
    const isCopied = origin === 'declared' || !holdsCode(data);
    return isCopied ? copyData(data, copies) : data;
  };
}

/**
 * For an actor that has the module to itself. It uses the module's own objects, to which the rest
 * of the module may refer. Each later start therefore undoes the changes in place, also those to
 * the `other` objects.
 */
export function resetData(other?: unknown): (self: object) => FreshData {
  const resets = new WeakMap<object, () => void>();
  const reset = (object: object): void => {
    if (resets.has(object)) resets.get(object)?.();
    else resets.set(object, resetOf(object));
  };
  return (self) => {
    const seen = new Set<unknown>([self]);
    visitObjects(other, reset, seen, isResettable);
    return (data) => {
      visitObjects(data, reset, seen, isResettable);
      return data;
    };
  };
}

function holdsCode(data: unknown): boolean {
  let isFound = false;
  visitObjects(data, (object) => {
    isFound ||= !isPlainObject(object) && builtInClassOf(object) === undefined;
  });
  return isFound;
}

/**
 * Whether an object's own fields are its whole state. That excludes a class with private fields,
 * and an event emitter such as a socket or a pool, whose state also lives outside the program.
 */
function isResettable(object: object): boolean {
  if (isPlainObject(object)) return true;
  if (typeof object === 'function' || 'on' in object || 'addEventListener' in object) return false;
  for (
    let it = Object.getPrototypeOf(object);
    !isTopPrototype(it);
    it = Object.getPrototypeOf(it)
  ) {
    if (/\.#|\[native code\]/.test(String(it.constructor))) return false;
  }
  return true;
}

function isTopPrototype(prototype: unknown): boolean {
  return prototype === Object.prototype || prototype === null;
}

/** Returns a function that restores the object's present contents. */
function resetOf(object: object): () => void {
  if (object instanceof Map || object instanceof Set) {
    const entries = [...object.entries()];
    return () => {
      object.clear();
      for (const [key, it] of entries) object instanceof Map ? object.set(key, it) : object.add(it);
    };
  }
  if (builtInClassOf(object) === 'Date') {
    const date = object as { getTime(): number; setTime(time: number): void };
    const time = date.getTime();
    return () => date.setTime(time);
  }
  // Other threads may use the memory of a `SharedArrayBuffer`.
  if (ArrayBuffer.isView(object) && object.buffer instanceof ArrayBuffer) {
    const bytes = new Uint8Array(object.buffer, object.byteOffset, object.byteLength);
    const saved = bytes.slice();
    return () => bytes.set(saved);
  }
  if (Array.isArray(object)) {
    const saved = Array.prototype.slice.call(object);
    return () =>
      Object.isFrozen(object) ||
      Object.assign(object.fill(undefined), saved, { length: saved.length });
  }
  if (!isResettable(object)) return () => {};
  const saved = Object.entries(Object.getOwnPropertyDescriptors(object));
  return () => {
    for (const key of Object.keys(object)) Reflect.deleteProperty(object, key);
    for (const [key, field] of saved) Reflect.defineProperty(object, key, field);
  };
}

function isPlainObject(value: object): boolean {
  return isTopPrototype(Object.getPrototypeOf(value));
}
