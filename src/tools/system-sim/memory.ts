/**
 * Gives each run a fresh `memory`. It may be an object of the module, which stubs and checks also
 * use directly. A copy would hide their changes, so each run resets the object in place.
 */
import { getOrAdd } from '../../../actors/get-or-add.js';
import { builtInClassOf } from '../../runtime/structured/built-ins.js';
import { isPlainObject, visitObjects } from '../../runtime/structured/visit-objects.js';
import type { SystemDefinition } from '../../services/system/define.js';

const resetsBySystem = new WeakMap<SystemDefinition, WeakMap<object, () => void>>();

/** Returns the memory at the start of a run. `call` runs the user's code. */
export function firstMemory(
  system: SystemDefinition,
  call: (create: () => unknown) => unknown,
): unknown {
  const memory = call(system.memory ?? (() => ({})));
  const resets = getOrAdd(resetsBySystem, system, () => new WeakMap());
  const reset = (object: object): void => {
    if (resets.has(object)) resets.get(object)?.();
    else resets.set(object, resetOf(object));
  };
  visitObjects(memory, reset, isResettable);
  return memory;
}

/**
 * Whether an object's own fields are its whole state. That excludes a class with private fields,
 * and an event emitter such as a socket or a pool, whose state also lives outside the program.
 */
function isResettable(object: object): boolean {
  if (isPlainObject(object)) return true;
  if (typeof object === 'function' || 'on' in object || 'addEventListener' in object) return false;
  let prototype = Object.getPrototypeOf(object);
  for (
    ;
    prototype && prototype !== Object.prototype;
    prototype = Object.getPrototypeOf(prototype)
  ) {
    if (/\.#|\[native code\]/.test(String(prototype.constructor))) return false;
  }
  return true;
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
