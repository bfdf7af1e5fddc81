/**
 * A sorted sequence of key/value pairs as bytes. Memory buffers, sections on disk and merges all
 * implement this interface.
 */
import { type ByteBlock, textOf } from './byte-block.js';

/**
 * A cursor over pairs. `next()` advances it and sets the fields, so no object is allocated per
 * pair. The fields are valid until the next call of `next()`.
 */
export interface RecordStream {
  /** Returns false at the end, and on every later call. Throws if the data cannot be read. */
  next(): boolean;
  /** The buffer that the offsets below refer to. */
  readonly block: ByteBlock;
  readonly keyStart: number;
  readonly keyEnd: number;
  readonly valueStart: number;
  readonly valueEnd: number;
  /**
   * The exact length of the key's common prefix with the previous key, or 0 for the first key. With
   * it, merging and grouping rarely need to compare keys.
   */
  readonly sharedBytes: number;
}

/** True if the current key, which must not be the first, equals the previous key. */
export function repeatsKey(stream: RecordStream): boolean {
  // A proper prefix of the previous key would have sorted before it.
  return stream.sharedBytes === stream.keyEnd - stream.keyStart;
}

/** Five varint bytes hold a length below 2^35, and no key or value is longer than 2^32. */
export const VARINT_BYTES_MAX = 5;
/** Enough for the sign and the sum of 2^53 counts. */
export const COUNT_BYTES_MAX = 16;
/** The largest count that `map` may emit. A sum of counts may be larger. */
export const COUNT_MAX = 2 ** 52 - 1;

/** Throws if the sum would be rounded. Later counts could make a rounded sum look exact. */
export function addCounts(a: number, b: number): number {
  const sum = a + b;
  if (Math.abs(sum) <= Number.MAX_SAFE_INTEGER) return sum;
  throw new RangeError(
    "a sum of combine = 'sum' has reached 2^53, beyond which numbers are not exact; emit smaller " +
      'units, or emit strings and add them as BigInt in your own combine and reduce',
  );
}

/**
 * A value that starts with this byte, which UTF-8 never uses, stands for several equal values.
 * Their number follows as a 16-bit little-endian integer, and then the value. The number is small,
 * because a reader uses it before the checksum can show that it is corrupt.
 */
export const REPEATED = 0xff;
export const REPEATED_HEADER_BYTES = 3;
export const REPEATS_MAX = 0xffff;

/** A value keeps its type on the way from `map` to `combine` and `reduce`. */
export type Value = string | number;

/** A number is stored as this byte, which UTF-8 never uses, and a little-endian double. */
const NUMBER = 0xfe;
export const NUMBER_BYTES = 9;

/** Writes a string as UTF-8, or a number with its mark. Returns the end offset. */
export function writeValue({ bytes, view }: ByteBlock, at: number, value: Value): number {
  if (typeof value === 'string') return writeText(bytes, at, value);
  bytes[at] = NUMBER;
  view.setFloat64(at + 1, value, true);
  return at + NUMBER_BYTES;
}

export function readValue(block: ByteBlock, start: number, end: number): Value {
  const isNumber = end - start === NUMBER_BYTES && block.bytes[start] === NUMBER;
  return isNumber ? block.view.getFloat64(start + 1, true) : textOf(block, start, end);
}

/** Writes an unsigned integer as a varint (LEB128). Returns the end offset. */
export function writeVarint(bytes: Uint8Array, at: number, value: number): number {
  let rest = value;
  let to = at;
  while (rest >= 0x80) {
    bytes[to++] = (rest % 128) | 0x80;
    rest = Math.floor(rest / 128);
  }
  bytes[to++] = rest;
  return to;
}

/** Reads the varint between `at` and `end`. */
function readVarint(bytes: Uint8Array, at: number, end: number): number {
  let value = 0;
  let scale = 1;
  for (let i = at; i < end; i++) {
    const byte = bytes[i] as number;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) break;
    scale *= 128;
  }
  return value;
}

/** Writes a count as a varint, with the sign in the lowest bit. Returns the end offset. */
export function writeCount(bytes: Uint8Array, at: number, count: number): number {
  const end = writeVarint(bytes, at, Math.abs(count) * 2);
  // Set the sign in the byte, because a number above 2^53 cannot hold its lowest bit.
  if (count < 0) bytes[at] = (bytes[at] as number) | 1;
  return end;
}

export function readCount(bytes: Uint8Array, at: number, end: number): number {
  const first = bytes[at] as number;
  const low = (first & 0x7f) >> 1;
  const magnitude = first < 0x80 ? low : low + 64 * readVarint(bytes, at + 1, end);
  return (first & 1) === 0 ? magnitude : -magnitude;
}

/** Writes UTF-8 and returns the end offset. For short ASCII, a loop beats a native call. */
export function writeText(to: Buffer, at: number, text: string): number {
  const { length } = text;
  if (length > 32) return at + to.write(text, at, 'utf8');
  for (let i = 0; i < length; i++) {
    const unit = text.charCodeAt(i);
    if (unit >= 0x80) return at + to.write(text, at, 'utf8');
    to[at + i] = unit;
  }
  return at + length;
}
