/** Copies data that is kept after a call returns, so that the caller may reuse its buffers. */

/**
 * Copies bytes, arrays, sets, maps and plain objects at any depth. Unlike `structuredClone`, it
 * keeps any other value by reference instead of throwing, and copies only a buffer's visible part.
 */
export function copyData<T>(value: T, copies?: Map<unknown, unknown>): T {
  if (typeof value !== 'object' || value === null) return value;
  // A `Buffer` overrides `slice` to return a view.
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value) as T;
  if (copies?.has(value)) return copies.get(value) as T;
  if (value.constructor === Set) return new Set(value as Set<unknown>) as T;
  if (value.constructor === Map) {
    const map = new Map(value as Map<unknown, unknown>);
    const known = (copies ?? new Map()).set(value, map);
    for (const [key, item] of map) map.set(key, copyData(item, known));
    return map as T;
  }
  if (!Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype) return value;
  const copy = (Array.isArray(value) ? [...value] : { ...value }) as Record<string, unknown>;
  const known = (copies ?? new Map()).set(value, copy);
  for (const key of Object.keys(copy)) copy[key] = copyData(copy[key], known);
  return copy as T;
}
