/**
 * Validates a clerk's arguments in the calling thread. An error from the replicas would arrive
 * later, and could only describe the encoded bytes.
 */
import { ConclaveError } from '../../runtime/support/errors.js';
import { byteStringOf } from './entries/keys.js';

/** A value to store: bytes, or a string, which is stored as UTF-8. */
export type Value = Uint8Array | string;

const BINARY_HINT = '; if it is from a binary value, read that with getBytes or { bytes: true }';

/** Validates a key, or the name of a lock or an election. */
export function checkedName(name: string): string {
  if (typeof name === 'string') return wellFormed(name);
  throw new ConclaveError('USAGE', `a key or name must be a string, not ${typeof name}`);
}

/** Validates a key or a prefix, and converts it to a byte string. */
export function checkedKey(key: string): string {
  return byteStringOf(checkedName(key));
}

/**
 * The options of a write, or undefined if `map` or `forEach` has called the method. Those pass an
 * index or a key as the options, and then their collection.
 */
export function unlessIterated<T>(options: T, collection: unknown): T | undefined {
  const isIterated = typeof collection === 'object' && Symbol.iterator in Object(collection);
  return isIterated ? undefined : options;
}

/** UTF-8 cannot encode a lone surrogate: distinct keys would collide and values would change. */
function wellFormed(text: string, hint = ''): string {
  if (text.isWellFormed()) return text;
  throw new ConclaveError(
    'USAGE',
    `a string with a lone surrogate cannot be encoded as UTF-8${hint}`,
  );
}

export function checkedVersion(version: number): number {
  if (Number.isSafeInteger(version) && version >= 0) return version;
  const given = typeof version === 'string' ? `the string '${version}'` : version;
  throw new ConclaveError('USAGE', `a version must be a non-negative integer, not ${given}`);
}

/** Validates a TTL and converts it to whole microseconds. */
export function ttlMicrosOf(ttlMs: number): number {
  const micros = Math.round(ttlMs * 1000);
  if (typeof ttlMs === 'number' && Number.isSafeInteger(micros) && micros > 0) return micros;
  throw new ConclaveError('USAGE', `ttlMs must be a number of milliseconds above 0, not ${ttlMs}`);
}

/** Validates the options that decide the TTL after a put. A `ttlMicros` of 0 means no TTL. */
export function expiryOf(
  ttlMs: number | undefined,
  keepTtl: boolean | undefined,
): { ttlMicros: number; keepsTtl: boolean } {
  if (ttlMs === undefined) return { ttlMicros: 0, keepsTtl: Boolean(keepTtl) };
  if (!keepTtl) return { ttlMicros: ttlMicrosOf(ttlMs), keepsTtl: false };
  throw new ConclaveError('USAGE', 'ttlMs and keepTtl cannot be combined: pass only one of them');
}

/**
 * With `Buffer`, short strings share a pooled buffer. `TextEncoder` allocates one for each, and is
 * used only when the simulator runs in a browser.
 */
export const utf8Of: (text: string) => Uint8Array =
  typeof Buffer === 'undefined'
    ? (text) => new TextEncoder().encode(text)
    : (text) => Buffer.from(text);

export function bytesOf(value: Value): Uint8Array {
  if (typeof value === 'string') return utf8Of(wellFormed(value, BINARY_HINT));
  if (value instanceof Uint8Array) return value;
  throw new ConclaveError('USAGE', `a value must be a string or a Uint8Array, not ${typeof value}`);
}
