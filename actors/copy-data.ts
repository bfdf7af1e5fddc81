/** Copies data that is kept after a call returns, so that the caller may reuse its buffers. */

/**
 * Copies plain objects, arrays, typed arrays, sets, maps and dates at any depth. Unlike
 * `structuredClone`, it keeps other values by reference, and copies only a buffer's visible part.
 */
export function copyData<T>(value: T, copies?: Map<unknown, unknown>): T {
  if (typeof value !== 'object' || value === null) return value;
  // A `Buffer` overrides `slice` to return a view. All typed arrays share this method.
  if (ArrayBuffer.isView(value) && 'slice' in value)
    return Uint8Array.prototype.slice.call(value) as T;
  if (copies?.has(value)) return copies.get(value) as T;
  const copy = shallowCopy(value);
  if (copy === undefined) return value;
  const known = (copies ?? new Map()).set(value, copy);
  if (copy instanceof Map) for (const [key, it] of copy) copy.set(key, copyData(it, known));
  else if (copy instanceof Set) {
    for (const it of [...copy]) if (copy.delete(it)) copy.add(copyData(it, known));
  } else for (const [key, it] of Object.entries(copy)) Reflect.set(copy, key, copyData(it, known));
  return copy as T;
}

function shallowCopy(value: object): object | undefined {
  if (Array.isArray(value)) return [...value];
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype) return { ...value };
  if (prototype === null) return Object.assign(Object.create(null), value);
  const isCopyable = ['Set', 'Map', 'Date'].includes(prototype.constructor?.name);
  return isCopyable ? new prototype.constructor(value) : undefined;
}
