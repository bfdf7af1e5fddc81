/**
 * Redis's `DUMP` format, so that values can be exchanged with Redis. A dump consists of a type
 * byte, the encoded string, the RDB version and a checksum.
 */
import { stringOf } from '../../../../../actors/codec/byte-strings.js';
import { concatenate } from '../../../../../actors/codec/bytes.js';
import { crc64 } from './crc64.js';

const STRING = 0;
const LIBRARY = 245;
const VERSION = 10;
const CHECKSUM_BYTES = 8;
const FOOT_BYTES = 2 + CHECKSUM_BYTES;

const [INT8, INT16, INT32, COMPRESSED] = [0xc0, 0xc1, 0xc2, 0xc3];
const LENGTH_OF_32_BITS = 0x80;

export function dumpOf(value: Uint8Array): Uint8Array {
  const head = integerOf(value);
  const body = head ?? value;
  const length = head === undefined ? lengthBytes(value.byteLength) : new Uint8Array();
  return withFoot([Uint8Array.of(STRING), length, body]);
}

/** Serializes function libraries, for `FUNCTION DUMP`. */
export function dumpOfLibraries(sources: readonly Uint8Array[]): Uint8Array {
  return withFoot(
    sources.flatMap((it) => [Uint8Array.of(LIBRARY), lengthBytes(it.byteLength), it]),
  );
}

function withFoot(parts: readonly Uint8Array[]): Uint8Array {
  const dump = concatenate([...parts, new Uint8Array(FOOT_BYTES)]);
  const end = dump.byteLength - FOOT_BYTES;
  dump[end] = VERSION;
  dump.set(crc64(dump.subarray(0, end + 2)), end + 2);
  return dump;
}

/** Returns the compact encoding of a value that is a 32-bit integer, or else undefined. */
function integerOf(value: Uint8Array): Uint8Array | undefined {
  if (value.byteLength > 11) return undefined;
  const text = stringOf(value);
  const number = Number(text);
  if (String(number) !== text || number !== (number | 0)) return undefined;
  if (number === (number << 24) >> 24) return Uint8Array.of(INT8, number);
  if (number === (number << 16) >> 16) return Uint8Array.of(INT16, number, number >> 8);
  return Uint8Array.of(INT32, number, number >> 8, number >> 16, number >> 24);
}

/** A length as Redis encodes it in dumps and RDB files. */
export function lengthBytes(length: number): Uint8Array {
  if (length < 64) return Uint8Array.of(length);
  if (length < 16_384) return Uint8Array.of(0x40 | (length >> 8), length);
  return Uint8Array.of(LENGTH_OF_32_BITS, length >> 24, length >> 16, length >> 8, length);
}

/**
 * Why a dump cannot be read. `damaged`: its version or checksum is wrong. `bad`: it holds another
 * type, or is malformed. `tooLong`: its content exceeds the limit, and nothing was allocated.
 */
export type DumpFailure = 'damaged' | 'bad' | 'tooLong';

/** Extracts the string from a dump. Fails if it is longer than `maxBytes`. */
export function valueIn(dump: Uint8Array, maxBytes: number): Uint8Array | DumpFailure {
  const body = bodyOf(dump);
  if (body === undefined) return 'damaged';
  // Like Redis, ignore any bytes after the string.
  return new StringReader(body).read(STRING, maxBytes) ?? 'bad';
}

/** Extracts the library sources from a dump. Fails if their total size exceeds `maxBytes`. */
export function librariesIn(
  dump: Uint8Array,
  maxBytes: number,
): readonly Uint8Array[] | DumpFailure {
  const body = bodyOf(dump);
  if (body === undefined) return 'damaged';
  const sources: Uint8Array[] = [];
  let leftBytes = maxBytes;
  for (const reader = new StringReader(body); !reader.isAtEnd;) {
    const source = reader.read(LIBRARY, leftBytes) ?? 'bad';
    if (typeof source === 'string') return source;
    // An empty source counts as one byte, so that the number of sources is bounded.
    leftBytes -= Math.max(1, source.length);
    sources.push(source);
  }
  return sources;
}

/** The length that a compressed string claims to have, or 0. Only the header is read. */
export function claimedLengthOf(dump: Uint8Array): number {
  return dump[0] === STRING ? new StringReader(dump.subarray(1)).claimedLength() : 0;
}

/**
 * Converts a dump from a newer Redis or Valkey to the RDB version that replicas read. All these
 * versions encode strings and libraries in the same way, so only the footer changes. Other input is
 * returned unchanged.
 */
export function withOwnVersion(dump: Uint8Array): Uint8Array {
  const end = dump.byteLength - FOOT_BYTES;
  if (end < 0 || versionOf(dump) <= VERSION || !hasValidChecksum(dump)) return dump;
  return withFoot([dump.subarray(0, end)]);
}

function versionOf(dump: Uint8Array): number {
  const at = dump.byteLength - FOOT_BYTES;
  return (dump[at] as number) | ((dump[at + 1] as number) << 8);
}

function hasValidChecksum(dump: Uint8Array): boolean {
  const end = dump.byteLength - CHECKSUM_BYTES;
  return crc64(dump.subarray(0, end)).every((byte, at) => byte === dump[end + at]);
}

function bodyOf(dump: Uint8Array): Uint8Array | undefined {
  const end = dump.byteLength - FOOT_BYTES;
  if (end < 0) return undefined;
  if (versionOf(dump) > VERSION || !hasValidChecksum(dump)) return undefined;
  return dump.subarray(0, end);
}

class StringReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.byteLength;
  }

  /** Reads a typed string. Returns undefined if it is malformed or has another type. */
  read(type: number, maxBytes: number): Uint8Array | 'tooLong' | undefined {
    if (this.#bytes[this.#at++] !== type) return undefined;
    if (this.#bytes[this.#at] !== COMPRESSED) {
      const value = this.#uncompressed();
      return value !== undefined && value.length > maxBytes ? 'tooLong' : value;
    }
    this.#at++;
    const [packedBytes, length] = [this.#length(), this.#length()];
    const packed = this.#take(packedBytes);
    if (packed === undefined || length === undefined || length > REDIS_BYTES_MAX) return undefined;
    if (unpack(packed) !== length) return undefined;
    if (length > maxBytes) return 'tooLong';
    const value = new Uint8Array(length);
    unpack(packed, value);
    return value;
  }

  /** See `claimedLengthOf`. */
  claimedLength(): number {
    if (this.#bytes[this.#at++] !== COMPRESSED) return 0;
    this.#length();
    return this.#length() ?? 0;
  }

  #uncompressed(): Uint8Array | undefined {
    const kind = this.#bytes[this.#at];
    if (kind === INT8) return this.#integer(1);
    if (kind === INT16) return this.#integer(2);
    if (kind === INT32) return this.#integer(4);
    return this.#take(this.#length());
  }

  #integer(sizeBytes: number): Uint8Array | undefined {
    this.#at++;
    const bytes = this.#take(sizeBytes);
    if (bytes === undefined) return undefined;
    const shift = 32 - 8 * sizeBytes;
    const bits = bytes.reduceRight((sum, byte) => (sum << 8) | byte, 0);
    return Uint8Array.from(String((bits << shift) >> shift), (digit) => digit.charCodeAt(0));
  }

  #length(): number | undefined {
    const first = this.#bytes[this.#at++];
    if (first === undefined) return undefined;
    if (first < 0x40) return first;
    if (first < LENGTH_OF_32_BITS) return ((first & 0x3f) << 8) | (this.#bytes[this.#at++] ?? 0);
    if (first !== LENGTH_OF_32_BITS) return undefined;
    return this.#take(4)?.reduce((sum, byte) => 256 * sum + byte, 0);
  }

  #take(length: number | undefined): Uint8Array | undefined {
    if (length === undefined || this.#at + length > this.#bytes.byteLength) return undefined;
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}

/** Redis's maximum string length. */
const REDIS_BYTES_MAX = 512 * 1024 * 1024;

/**
 * Decompresses LZF and returns the length, or undefined if the input is malformed. Without `out`,
 * it only validates the input and measures the length.
 *
 * A control byte n below 32 is followed by n + 1 literal bytes. Any other control byte starts a
 * back-reference, which gives the length and the distance of earlier output to copy.
 */
function unpack(packed: Uint8Array, out?: Uint8Array): number | undefined {
  let [from, to] = [0, 0];
  while (from < packed.byteLength) {
    const control = packed[from++] as number;
    if (control < 32) {
      const count = control + 1;
      if (from + count > packed.byteLength) return undefined;
      out?.set(packed.subarray(from, from + count), to);
      from += count;
      to += count;
      continue;
    }
    let count = (control >> 5) + 2;
    if (count === 9) count += packed[from++] ?? 0;
    const back = (((control & 31) << 8) | (packed[from++] ?? 0)) + 1;
    if (back > to) return undefined;
    if (out === undefined) to += count;
    // The source of the copy may overlap its target.
    else for (; count > 0; count--, to++) out[to] = out[to - back] as number;
  }
  return to;
}
