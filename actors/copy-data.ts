/**
 * Copies data that two owners must not share: a buffer that its caller reuses, or the objects of a
 * module that several actors run. Plain data is copied. Deeply frozen data, functions, instances of
 * classes and references to actors are shared.
 */

/** The hidden property in which a system's event has its sender. */
export const SENDER = Symbol.for('conclave.sender');

type Fields = Record<PropertyKey, unknown>;

/** The classes that count as plain data. Their subclasses do not. */
const DATA_CLASSES = new Set(['Array', 'Map', 'Set', 'Date', 'ArrayBuffer']);

/** The objects that are known to be deeply frozen. */
const immutables = new WeakSet<object>();

/**
 * Copies plain objects, arrays, maps, sets, dates and buffers at any depth. A getter becomes its
 * present value, and a typed array keeps only its visible part. `copies` maps each original to its
 * copy, so that the values of several calls can keep the parts that they have in common.
 */
export function copyData<T>(value: T, copies?: Map<object, object>): T {
  if (typeof value !== 'object' || value === null) return value;
  if (copies === undefined && ArrayBuffer.isView(value)) return shallowCopy(value) as T;
  const known = copies ?? new Map<object, object>();
  const unfilled: object[] = [];
  const copyOf = (part: unknown): unknown => {
    if (typeof part !== 'object' || part === null) return part;
    let copy = known.get(part);
    if (copy !== undefined) return copy;
    copy = shallowCopy(part);
    if (copy === part) return part;
    // An array can have named fields too, such as the groups of a match.
    if (Array.isArray(copy)) Object.assign(copy, part);
    known.set(part, copy);
    unfilled.push(copy);
    return copy;
  };
  const result = copyOf(value);
  for (const copy of unfilled) replaceParts(copy, copyOf);
  return result as T;
}

/** Whether `copyData` returns the value itself. */
export function isShared(value: unknown): boolean {
  return typeof value !== 'object' || value === null || !classOfData(value) || isImmutable(value);
}

/** Returns the value itself if it is shared. */
export function shallowCopy(value: object): object {
  const name = classOfData(value);
  if (name === undefined || isImmutable(value)) return value;
  if (name === 'Object') {
    const copy = Object.getPrototypeOf(value) ? { ...value } : { __proto__: null, ...value };
    const sender = (value as Fields)[SENDER];
    return sender === undefined ? copy : Object.defineProperty(copy, SENDER, { value: sender });
  }
  if (name === 'Array' || name === 'ArrayBuffer') return (value as unknown[]).slice(0);
  // A `Buffer` overrides `slice` to return a view. All typed arrays share this method.
  if (name === 'TypedArray') return Uint8Array.prototype.slice.call(value);
  return new (Object.getPrototypeOf(value).constructor)(value);
}

/** Replaces the direct contents of a `shallowCopy`. */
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
    const fields = copy as Fields;
    for (const key in fields) {
      if (typeof fields[key] === 'object') fields[key] = copyOf(fields[key]);
    }
  }
}

/** Returns undefined for an instance of another class, and for a reference to an actor. */
function classOfData(value: object): string | undefined {
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Array.prototype) return 'Array';
  if (prototype === Object.prototype || prototype === null) {
    return '$peer' in value ? undefined : 'Object';
  }
  if (ArrayBuffer.isView(value)) return 'slice' in value ? 'TypedArray' : undefined;
  // A simulation replaces `Date`, and a library may have a class with the name `Map`.
  const name: string = prototype.constructor?.name;
  if (!DATA_CLASSES.has(name)) return undefined;
  return Object.prototype.toString.call(value) === `[object ${name}]` ? name : undefined;
}

/**
 * Whether plain data is frozen at every depth. `Object.freeze` does not protect the contents of a
 * map, a set, a date or a buffer.
 */
function isImmutable(value: object): boolean {
  if (!Object.isFrozen(value)) return false;
  if (immutables.has(value)) return true;
  const parts = new Set([value]);
  for (const part of parts) {
    const name = classOfData(part);
    if (!Object.isFrozen(part) || (name !== 'Object' && name !== 'Array')) return false;
    for (const field of Object.values(part)) {
      const isData = typeof field === 'object' && field !== null && classOfData(field);
      if (isData && !immutables.has(field)) parts.add(field);
    }
  }
  for (const part of parts) immutables.add(part);
  return true;
}
