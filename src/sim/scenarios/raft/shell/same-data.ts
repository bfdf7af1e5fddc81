/** Whether two pieces of plain data are equal. Of bytes only the length counts: hashes see more. */
export function isSameData(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (a instanceof Uint8Array) return b instanceof Uint8Array && a.length === b.length;
  const keys = Object.keys(a) as never[];
  return keys.length === Object.keys(b).length && keys.every((it) => isSameData(a[it], b[it]));
}
