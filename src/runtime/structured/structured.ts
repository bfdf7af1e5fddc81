/**
 * Encodes user values, preserving everything that structured cloning preserves. Plain data uses
 * MessagePack, which all releases can read and which is three times as fast. Other values use the
 * format in `structured-format.ts`.
 */
import { type ClusterVersionSource, hasClusterVersion8 } from '../../../actors/cluster-version.js';
import { type Encodable, encode } from '../../../actors/codec/positional.js';
import { builtInClassOf } from './built-ins.js';
import { NotCloneable, type StructuredOptions, writeStructured } from './structured-writer.js';

export { decodeComparable, decodeStructured } from './structured-reader.js';
export { NotCloneable } from './structured-writer.js';

/** Throws `NotCloneable`. Calls `onCopiedError` for each error under the rule for copied errors. */
export function encodeStructured(
  value: unknown,
  options: StructuredOptions,
  encodePlain: (value: Encodable) => Uint8Array = encode,
  onCopiedError?: () => void,
): Uint8Array {
  try {
    if (isPlain(value, options)) return encodePlain(value as Encodable);
    return writeStructured(value, options, onCopiedError);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new NotCloneable(`a value that is too deep or too large (${error.message})`);
  }
}

/** Returns the options for a value that other servers of this cluster may have to read. */
export function forCluster(
  options: StructuredOptions,
  cluster: ClusterVersionSource | undefined,
): StructuredOptions {
  return hasClusterVersion8(cluster) ? options : { ...options, lacksTemporal: true };
}

/** The maximum size of a `Set` in V8. */
const SET_SIZE_MAX = 2 ** 24;
/** Searching a list of this length is faster than hashing new objects. */
const LIST_LENGTH_MAX = 24;
const BYTE_ORDER_MARK = 0xfeff;
/**
 * msgpackr decodes longer strings with a `TextDecoder` that removes the mark. Shorter ones
 * stay plain: the other format is larger, so an upgrade could push a value over its size limit.
 */
const MARKED_BYTES_MAX = 64;

/** A set of any size that is fast while it is small. */
export class SeenObjects {
  readonly #first: object[] = [];
  readonly #sets: Set<object>[] = [];

  /** Returns false if the object was added before. */
  add(value: object): boolean {
    if (this.#first.includes(value)) return false;
    if (this.#first.length < LIST_LENGTH_MAX) return this.#first.push(value) > 0;
    for (const set of this.#sets) if (set.has(value)) return false;
    const last = this.#sets.at(-1);
    if (last !== undefined && last.size < SET_SIZE_MAX) last.add(value);
    else this.#sets.push(new Set([value]));
    return true;
  }
}

/**
 * Whether the value survives a MessagePack round trip. A shared reference does not, because it
 * would be duplicated. The check is iterative, so it handles any depth that the encoder does.
 */
function isPlain(root: unknown, options: StructuredOptions): boolean {
  const { depthMax = Infinity, keepsBuffers } = options;
  if (typeof root !== 'object' || root === null) return isPlainLeaf(root);
  const seen = new SeenObjects();
  const queue: object[] = [root];
  const isPlainPart = (value: unknown): boolean => {
    if (typeof value !== 'object' || value === null) return isPlainLeaf(value);
    queue.push(value);
    return true;
  };
  let depth = 0;
  /** The position in the queue at which the next level starts. */
  let nextLevel = 0;
  for (let at = 0; at < queue.length; at++) {
    if (at === nextLevel) {
      if (++depth > depthMax) return false;
      nextLevel = queue.length;
    }
    const value = queue[at] as object;
    if (!seen.add(value)) return false;
    const prototype = Object.getPrototypeOf(value);
    if (prototype === Object.prototype) {
      if (!hasPlainFields(value, isPlainPart)) return false;
    } else if (prototype === Array.prototype) {
      if (!hasPlainItems(value as readonly unknown[], isPlainPart)) return false;
    } else if (prototype !== Uint8Array.prototype) {
      if (keepsBuffers || !isBuffer(value)) return false;
      options.onLoss?.();
    }
  }
  return true;
}

/** Unlike other subclasses of `Uint8Array`, a `Buffer` may lose its class. */
function isBuffer(value: object): boolean {
  return value instanceof Uint8Array && builtInClassOf(value) !== undefined;
}

function isPlainLeaf(value: unknown): boolean {
  if (typeof value === 'string') return isPlainText(value);
  if (typeof value === 'number') return value !== 0 || !Object.is(value, -0);
  return value === null || value === undefined || typeof value === 'boolean';
}

/** UTF-8 has no lone surrogates, and a long string would lose a leading byte order mark. */
function isPlainText(text: string): boolean {
  if (!text.isWellFormed()) return false;
  const hasMark = text !== '' && text.charCodeAt(0) === BYTE_ORDER_MARK;
  return !hasMark || new TextEncoder().encode(text).length <= MARKED_BYTES_MAX;
}

function hasPlainItems(
  items: readonly unknown[],
  isPlainPart: (value: unknown) => boolean,
): boolean {
  for (let at = 0; at < items.length; at++) {
    const item = items[at];
    // MessagePack would turn a hole into undefined.
    if (item === undefined ? !(at in items) : !isPlainPart(item)) return false;
  }
  return true;
}

function hasPlainFields(value: object, isPlainPart: (value: unknown) => boolean): boolean {
  // MessagePack's encoder and decoder treat these two keys specially.
  if (value.constructor !== Object || Object.hasOwn(value, '__proto__')) return false;
  for (const key of Object.keys(value)) {
    const field = (value as Readonly<Record<string, unknown>>)[key];
    if (!(isPlainText(key) && isPlainPart(field))) return false;
  }
  return true;
}
