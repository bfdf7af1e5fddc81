/** Checks, measures and abbreviates the messages and the saved state of a user's Raft. */
import { Misuse } from './misuse.js';

export type Fields = Readonly<Record<string, unknown>>;

/** Data that is nested more deeply is taken to contain itself. */
const DEPTH_MAX = 50;
const ITEMS_SHOWN = 3;
const FIELDS_SHOWN = 20;
const CHARS_SHOWN = 24;
/** Also matches a snapshot, which starts with the name of its server. */
const SERVER_NAME = /^s\d+\b/;

/** Collects the path to the value while the recursion unwinds. */
class NotPlain extends Error {
  path = '';
}

/**
 * Returns the copy that a round trip through JSON gives. Throws a `Misuse` where JSON would
 * silently change the data. `verb` and `name` describe the call, as in `sent` and `message`.
 */
export function copyPlain(value: unknown, verb: string, name: string): unknown {
  try {
    return copy(value, 0);
  } catch (error) {
    if (!(error instanceof NotPlain)) throw error;
    throw new Misuse(
      `${verb} ${error.message} as ${name}${error.path.slice(0, 40)}. Use only plain objects, ` +
        'arrays, strings, finite numbers, booleans and null',
    );
  }
}

function copy(value: unknown, depth: number): unknown {
  if (typeof value !== 'object') {
    if (Number.isFinite(value) || typeof value === 'string' || typeof value === 'boolean')
      return value;
    if (value === undefined) return null;
    throw new NotPlain(typeof value === 'number' ? String(value) : `a ${typeof value}`);
  }
  if (value === null) return null;
  if (depth > DEPTH_MAX) throw new NotPlain('a circular reference');
  if (hasToJson(value)) return copy(value.toJSON(), depth + 1);
  const isArray = Array.isArray(value);
  if (!isArray && value.constructor !== Object) {
    // An instance of the user's own class is copied without its methods.
    const kind = Object.prototype.toString.call(value).slice('[object '.length, -1);
    if (kind !== 'Object') throw new NotPlain(`a ${kind}`);
  }
  let key: string | number = 0;
  try {
    if (isArray) {
      const items = [];
      for (; key < value.length; key++) items.push(copy(value[key], depth + 1));
      return items;
    }
    const fields: Record<string, unknown> = { ...value };
    for (key in fields) {
      const field = fields[key];
      if (field !== undefined && !Number.isFinite(field)) fields[key] = copy(field, depth + 1);
    }
    return fields;
  } catch (error) {
    if (error instanceof NotPlain) error.path = (isArray ? `[${key}]` : `.${key}`) + error.path;
    throw error;
  }
}

/** A class with private fields can be sent or persisted only through this method. */
function hasToJson(value: unknown): value is { toJSON(): unknown } {
  return typeof (value as Fields | null | undefined)?.['toJSON'] === 'function';
}

/** Whether a value still equals its result of `copyPlain`. */
export function isUnchanged(value: unknown, copied: unknown): boolean {
  if (hasToJson(value)) return isUnchanged(value.toJSON(), copied);
  if (typeof copied !== 'object' || copied === null) return (value ?? null) === (copied ?? null);
  if (typeof value !== 'object' || value === null) return false;
  if (Array.isArray(copied)) {
    const items = value as unknown[];
    return items.length === copied.length && copied.every((it, at) => isUnchanged(items[at], it));
  }
  for (const key in copied) if (!(key in value)) return false;
  for (const key in value) {
    const isSame = isUnchanged((value as Fields)[key], (copied as Fields)[key]);
    if (!isSame && Object.hasOwn(value, key)) return false;
  }
  return true;
}

/** Estimates the size in the course's binary encoding, in which field names take no space. */
export function encodedSize(value: unknown): number {
  if (typeof value === 'string') return 2 + value.length;
  if (typeof value === 'number') return 1 + Math.ceil(value.toString(16).length / 2);
  if (typeof value !== 'object' || value === null) return 1;
  return Object.values(value).reduce((sum: number, it) => sum + encodedSize(it), 1);
}

/** Returns the message's own name for its type. */
export function typeOf(message: unknown): string {
  const fields: Fields = Object(message);
  const declared = fields['type'] ?? fields['kind'];
  if (typeof declared === 'string') return declared;
  // The value of a numeric enum has no name, and appears among the fields.
  if (declared !== undefined) return 'message';
  const texts = Object.values(fields).filter((it) => typeof it === 'string');
  const keys = Object.keys(fields);
  return texts.find((it) => !SERVER_NAME.test(it)) ?? (keys.length === 1 ? `${keys}` : 'message');
}

/** Returns the message's fields, apart from its type. */
export function fieldsOf(message: unknown): [name: string, value: unknown][] {
  const type = typeOf(message);
  return Object.entries(Object(message)).filter(([, value]) => value !== type);
}

/** Reads a reply by the usual names. `isAccepted` is undefined if no field or type has one. */
export function answerOf(reply: unknown): {
  field?: [name: string, value: unknown];
  isAccepted?: boolean;
} {
  const field = fieldsOf(reply).find(([name, value]) => {
    return typeof value === 'boolean' && /grant|success|^ok$|accept/i.test(name);
  });
  if (field !== undefined) return { field, isAccepted: field[1] === true };
  if (/reject|refus|den(y|ied)/i.test(typeOf(reply))) return { isAccepted: false };
  return /accept|grant/i.test(typeOf(reply)) ? { isAccepted: true } : {};
}

/** Returns a short text for any value. A long array shows only its last items. */
export function brief(value: unknown, depth = 3, itemsMax = ITEMS_SHOWN): string {
  if (typeof value === 'function') return 'function';
  if (typeof value !== 'object' || value === null) {
    const text = String(value);
    return text.length > CHARS_SHOWN ? `${text.slice(0, CHARS_SHOWN)}…` : text;
  }
  if (depth === 0) return '…';
  if (value instanceof Error) return String(value);
  if (value instanceof Set) return brief([...value], depth, itemsMax);
  const inner = (item: unknown): string => brief(item, depth - 1, itemsMax);
  if (Array.isArray(value)) {
    const skipped = value.length > itemsMax ? [`${value.length - itemsMax} more`] : [];
    return `[${[...skipped, ...value.slice(-itemsMax).map(inner)].join(', ')}]`;
  }
  const fields = value instanceof Map ? [...value] : Object.entries(value);
  const shown = fields.slice(0, FIELDS_SHOWN).map(([name, it]) => `${name}: ${inner(it)}`);
  return `{${shown.join(', ')}${fields.length > FIELDS_SHOWN ? ', …' : ''}}`;
}
