/**
 * The digest that is stored with an idempotency key, to detect the reuse of that key for
 * another event. Stored digests depend on this function, so its results must never change.
 */
import { createHash } from 'node:crypto';
import { types } from 'node:util';

/** The digest of an event that cannot be described. */
const NO_DIGEST = 0;
/** A double holds this many bytes exactly. */
const DIGEST_BYTES = 6;
/**
 * A longer description is replaced by its hash, so that shared objects cannot multiply its size.
 */
const DESCRIPTION_CHARS = 256;

/** Describes the objects that are not data, such as references. Returns undefined for others. */
type SpecialValues = (value: object, describe: (value: unknown) => string) => string | undefined;

/**
 * A retry builds its event again, perhaps in another process. The digest therefore covers only
 * data. It ignores the order of fields, undefined fields, classes, functions and stack traces.
 */
export function eventDigestOf(event: unknown, describeSpecial?: SpecialValues): number {
  const descriptions = new Map<object, string>();
  const describe = (value: unknown): string => {
    if (typeof value === 'string') return JSON.stringify(value);
    if (typeof value === 'function') return 'function';
    if (typeof value === 'bigint') return `${value}n`;
    if (typeof value !== 'object' || value === null) return String(value);
    const known = descriptions.get(value);
    if (known !== undefined) return known;
    descriptions.set(value, 'cycle');
    const whole = describeSpecial?.(value, describe) ?? describeObject(value, describe);
    const description = whole.length > DESCRIPTION_CHARS ? hashOf(whole).toString('hex') : whole;
    descriptions.set(value, description);
    return description;
  };
  try {
    return 1 + hashOf(describe(event)).readUIntBE(0, DIGEST_BYTES);
  } catch {
    // An event may hold any value, such as an object whose `toJSON` throws.
    return NO_DIGEST;
  }
}

function describeObject(value: object, describe: (value: unknown) => string): string {
  if (Array.isArray(value)) return `[${Array.from(value, describe)}]`;
  if (![Object.prototype, null].includes(Object.getPrototypeOf(value))) {
    if (types.isMap(value) || types.isSet(value)) return `(${Array.from(value, describe).sort()})`;
    if (types.isAnyArrayBuffer(value)) return describe(new Uint8Array(value));
    if (ArrayBuffer.isView(value)) {
      return hashOf(new Uint8Array(value.buffer, value.byteOffset, value.byteLength)).toString(
        'hex',
      );
    }
    const isError = value instanceof Error || types.isNativeError(value);
    if (isError) return `error ${describe(value.name)} ${describe(value.message)}`;
    if (types.isRegExp(value) || value instanceof URLSearchParams) return describe(String(value));
    const json: unknown = (value as { toJSON?(): unknown }).toJSON?.() ?? value;
    if (json !== value) return describe(json);
  }
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  fields.sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${fields.map(([name, field]) => `${describe(name)}:${describe(field)}`)}}`;
}

function hashOf(data: string | Uint8Array): Buffer {
  return createHash('sha256').update(data).digest();
}
