/**
 * Copies, compares and decodes short ranges of bytes. A native call costs more than a whole typical
 * key, so these functions loop over several bytes at a time instead.
 */

/** From these lengths on, a native call is faster than a loop. */
const NATIVE_COPY_BYTES = 160;
const NATIVE_TEXT_BYTES = 4;

/** A buffer together with a view of the same bytes. */
export class ByteBlock {
  readonly bytes: Buffer;
  readonly view: DataView;
  /** Copies of two properties of `bytes`, whose getters are slow. */
  readonly buffer: ArrayBufferLike;
  readonly byteOffset: number;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.buffer = bytes.buffer;
    this.byteOffset = bytes.byteOffset;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }
}

/** Returns an uninitialized block that starts at the beginning of its own `ArrayBuffer`. */
export function allocateBlock(sizeBytes: number): ByteBlock {
  return new ByteBlock(Buffer.allocUnsafeSlow(sizeBytes));
}

export const EMPTY_BLOCK = allocateBlock(0);

/** Copies a range to another block, and returns the end offset there. */
export function copy(
  from: ByteBlock,
  start: number,
  end: number,
  to: ByteBlock,
  at: number,
): number {
  const length = end - start;
  if (length < 16) copyShort(from.view, start, length, to.view, at);
  else if (length >= NATIVE_COPY_BYTES || !copyAsDoubles(from.view, start, length, to.view, at)) {
    to.bytes.set(new Uint8Array(from.buffer, from.byteOffset + start, length), at);
  }
  return at + length;
}

function copyShort(from: DataView, start: number, length: number, to: DataView, at: number): void {
  let i = 0;
  for (; i + 4 <= length; i += 4) to.setInt32(at + i, from.getInt32(start + i, true), true);
  for (; i < length; i++) to.setUint8(at + i, from.getUint8(start + i));
}

/** Copies 16 bytes or more. Returns false at a NaN, whose bits JavaScript need not preserve. */
function copyAsDoubles(
  from: DataView,
  start: number,
  length: number,
  to: DataView,
  at: number,
): boolean {
  // The last step may overlap the previous one.
  const last = length - 16;
  for (let i = 0; ; i = Math.min(i + 16, last)) {
    const low = from.getFloat64(start + i, true);
    const high = from.getFloat64(start + i + 8, true);
    if (Number.isNaN(low) || Number.isNaN(high)) return false;
    to.setFloat64(at + i, low, true);
    to.setFloat64(at + i + 8, high, true);
    if (i === last) return true;
  }
}

/** Returns the number of equal bytes at the start of two ranges that have `length` bytes each. */
export function commonPrefix(
  a: DataView,
  aStart: number,
  b: DataView,
  bStart: number,
  length: number,
): number {
  let same = 0;
  for (const last = length - 4; same <= last; same += 4) {
    const difference = a.getInt32(aStart + same) ^ b.getInt32(bStart + same);
    if (difference !== 0) return same + (Math.clz32(difference) >> 3);
  }
  while (same < length && a.getUint8(aStart + same) === b.getUint8(bStart + same)) same++;
  return same;
}

/** Decodes a range of UTF-8. */
export function textOf({ bytes }: ByteBlock, start: number, end: number): string {
  if (end - start >= NATIVE_TEXT_BYTES) return bytes.toString(undefined, start, end);
  let text = '';
  for (let at = start; at < end; at++) {
    const byte = bytes[at] as number;
    if (byte >= 0x80) return bytes.toString(undefined, start, end);
    text += String.fromCharCode(byte);
  }
  return text;
}
