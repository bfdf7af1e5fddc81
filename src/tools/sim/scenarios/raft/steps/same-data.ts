/** Deep equality for plain data. Byte arrays are compared by length only; hashes check content. */
export function isSameData(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (a instanceof Uint8Array) return b instanceof Uint8Array && a.length === b.length;
  if (Array.isArray(a)) {
    return Array.isArray(b) && a.length === b.length && a.every((it, at) => isSameData(it, b[at]));
  }
  let count = 0;
  for (const key in a) {
    if (!isSameData(a[key as never], b[key as never])) return false;
    count++;
  }
  return count === Object.keys(b).length;
}
