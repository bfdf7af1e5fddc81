/** Copies the data that passes between the actors and the user's stubs and checks. */
import { copyData } from '../../../actors/copy-data.js';
import { senderIfAny, withSender } from '../../services/system/peers.js';

/**
 * Returns a deep copy of plain data. Functions, instances of classes and references to actors pass
 * as they are, and an event keeps its sender. `copies` maps each original to its copy.
 */
export function isolated<T>(value: T, copies = new Map<object, object>()): T {
  if (typeof value !== 'object' || value === null) return value;
  const unfilled: object[] = [];
  const copyOf = (part: unknown): unknown => {
    if (typeof part !== 'object' || part === null) return part;
    const known = copies.get(part);
    if (known !== undefined) return known;
    const copy = shallowCopy(part);
    if (copy === part) return part;
    // An array can have named fields too, such as the groups of a match.
    if (Array.isArray(copy)) Object.assign(copy, part);
    copies.set(part, copy);
    unfilled.push(copy);
    return copy;
  };
  const result = copyOf(value);
  for (const copy of unfilled) replaceParts(copy, copyOf);
  return result as T;
}

/** An error keeps its identity, so its own fields are replaced by copies. */
export function isolatedError(error: unknown): unknown {
  if (!(error instanceof Error)) return isolated(error);
  for (const key of [...Object.keys(error), 'cause']) {
    const { value } = Object.getOwnPropertyDescriptor(error, key) ?? {};
    if (typeof value === 'object') Reflect.set(error, key, isolated(value));
  }
  return error;
}

/** Returns the value itself if it is not plain data. */
export function shallowCopy(value: object): object {
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Array.prototype) return (value as unknown[]).slice();
  if (prototype === Object.prototype) {
    if ('$peer' in value) return value;
    const sender = senderIfAny(value as never);
    return sender === undefined ? { ...value } : withSender({ ...value } as never, sender);
  }
  if (prototype === null) return Object.assign(Object.create(null), value);
  if (prototype === Map.prototype) return new Map(value as Map<unknown, unknown>);
  if (prototype === Set.prototype) return new Set(value as Set<unknown>);
  if (value instanceof ArrayBuffer) return value.slice(0);
  // This copies dates and typed arrays, which have no parts.
  return Array.isArray(value) ? value : copyData(value);
}

export function replaceParts(copy: object, copyOf: (part: unknown) => unknown): void {
  if (Array.isArray(copy)) {
    for (let at = 0; at < copy.length; at++) {
      if (typeof copy[at] === 'object') copy[at] = copyOf(copy[at]);
    }
  } else if (copy instanceof Map || copy instanceof Set) {
    const entries = [...copy.entries()];
    copy.clear();
    for (const [key, part] of entries) {
      if (copy instanceof Map) copy.set(copyOf(key), copyOf(part));
      else copy.add(copyOf(part));
    }
  } else if (!ArrayBuffer.isView(copy)) {
    const fields = copy as Record<string, unknown>;
    for (const key in fields)
      if (typeof fields[key] === 'object') fields[key] = copyOf(fields[key]);
  }
}
