/** Finds the objects inside a user's value. */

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

export function isPlainObject(value: object): boolean {
  const prototype = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}
