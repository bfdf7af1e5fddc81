/**
 * Copies an actor's state into plain data of bounded size, which observers can keep, send and write
 * to a trace. Byte arrays are replaced by their length, and long strings are truncated.
 */

const VALUES_MAX = 6_000;
/** Leaves space for the enclosing event within the depth limit of trace files. */
const DEPTH_MAX = 12;
const TEXT_CHARS = 120;

/** Returns the copy, or undefined if the value has `VALUES_MAX` items or more. */
export function plainCopy(value: unknown): unknown {
  const remaining = { left: VALUES_MAX };
  const copied = copy(value, remaining, DEPTH_MAX);
  return remaining.left > 0 ? copied : undefined;
}

function copy(value: unknown, remaining: { left: number }, depth: number): unknown {
  remaining.left--;
  if (typeof value === 'string') {
    return value.length <= TEXT_CHARS ? value : `${value.slice(0, TEXT_CHARS)}…`;
  }
  if (typeof value === 'bigint') return String(value);
  if (typeof value !== 'object' || value === null) return isJson(value) ? value : null;
  if (remaining.left <= 0 || depth === 0) return null;
  if (ArrayBuffer.isView(value)) return `${value.byteLength} bytes`;
  if (value instanceof Map || value instanceof Set) return copy([...value], remaining, depth);
  if (Array.isArray(value)) {
    const items: unknown[] = [];
    for (const item of value) {
      if (remaining.left <= 0) break;
      items.push(copy(item, remaining, depth - 1));
    }
    return items;
  }
  const fields: Record<string, unknown> = {};
  for (const [name, field] of Object.entries(value)) {
    if (remaining.left <= 0) break;
    if (field !== undefined && typeof field !== 'function') {
      fields[name] = copy(field, remaining, depth - 1);
    }
  }
  return fields;
}

function isJson(value: unknown): boolean {
  return value === null || typeof value === 'boolean' || Number.isFinite(value);
}
