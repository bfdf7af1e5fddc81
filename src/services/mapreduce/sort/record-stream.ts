/**
 * A sorted sequence of key/value pairs as bytes. Memory buffers, sections on disk and merges all
 * implement this interface.
 */

/**
 * A cursor over pairs. `next()` advances it and sets the fields, so no object is allocated per
 * pair. The fields are valid until the next call of `next()`.
 */
export interface RecordStream {
  /** Returns false at the end, and on every later call. Throws if the data cannot be read. */
  next(): boolean;
  /** The buffer that the offsets below refer to. */
  readonly bytes: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
  readonly valueStart: number;
  readonly valueEnd: number;
}

/** Five varint bytes hold a length below 2^35, and no key or value is longer than 2^32. */
export const VARINT_BYTES_MAX = 5;
/** A count takes up to 53 bits and a sign. */
export const COUNT_BYTES_MAX = 8;
/** A larger count would lose precision when it is doubled to encode the sign. */
export const COUNT_MAX = 2 ** 52 - 1;

/** Writes an unsigned integer below 2^53 as a varint (LEB128). Returns the end offset. */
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

/** Writes a count as a zigzag varint, with the sign in the lowest bit. Returns the end offset. */
export function writeCount(bytes: Uint8Array, at: number, count: number): number {
  return writeVarint(bytes, at, count < 0 ? -count * 2 - 1 : count * 2);
}

export function readCount(bytes: Uint8Array, at: number, end: number): number {
  const coded = readVarint(bytes, at, end);
  return coded % 2 === 1 ? -(coded + 1) / 2 : coded / 2;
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

/** Copies a range and returns the end offset. For a short range, a loop beats a native call. */
export function copy(from: Uint8Array, start: number, end: number, to: Buffer, at: number): number {
  if (end - start > 64) to.set(from.subarray(start, end), at);
  else for (let i = at, j = start; j < end; j++) to[i++] = from[j] as number;
  return at + end - start;
}
