/**
 * Encodes messages and records as positional MessagePack arrays: `[kind, term, …]`. msgpackr's
 * records and shared structures are off, because a malicious message could permanently replace a
 * decoder's shared structures, and positional arrays are smaller and faster. The build without
 * `eval` is used because it works under the visualizer's content security policy.
 */
// biome-ignore lint/correctness/useImportExtensions: the build creates this file
import { Packr } from './msgpackr.cjs';
import { SmallLists } from './small-lists.js';

const FORMAT = { useRecords: false, variableMapSize: true };
const packr = new Packr(FORMAT);
const smallLists = new SmallLists();
const copying = new Packr({ ...FORMAT, copyBuffers: true });

/**
 * msgpackr creates a `DataView` for each new input, which takes longer than decoding a short one.
 * `decodeCopying` therefore decodes short inputs from this buffer.
 */
const shortInput = new Uint8Array(256);

/** Plain data that can be encoded and decoded without loss. */
export type Encodable =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Encodable[]
  | { readonly [key: string]: Encodable };

/** Encodes into a new buffer. msgpackr packs into a shared pool, which must not be exposed. */
export function encode(value: Encodable): Uint8Array {
  return encodeBehind(0, value);
}

/** Like `encode`, without the copy. The result is part of the pool, and must not be kept. */
export function encodeInPool(value: Encodable): Uint8Array {
  return packr.pack(value);
}

/** Like `encode`, but leaves `free` bytes at the start for the caller to fill. */
export function encodeBehind(free: number, value: Encodable): Uint8Array {
  const small = smallLists.encode(value, free);
  if (small !== undefined) return small;
  const view = packr.pack(value);
  if (free === 0) return new Uint8Array(view);
  const bytes = new Uint8Array(free + view.byteLength);
  bytes.set(view, free);
  return bytes;
}

/**
 * Decodes the output of `encode`. Binary fields are views of `bytes`. Throws on invalid
 * MessagePack. Valid input may decode to any value, so the caller must check the result. No input
 * affects how later inputs are decoded.
 */
export function decode(bytes: Uint8Array): unknown {
  return decodePart(bytes, 0, bytes.length);
}

/** Like `decode`, for the range from `start` to `end`. */
export function decodePart(bytes: Uint8Array, start: number, end: number): unknown {
  const small = smallLists.decode(bytes, start, end);
  if (small !== undefined) return small;
  const isWhole = start === 0 && end === bytes.length;
  return packr.unpack(isWhole ? bytes : bytes.subarray(start, end));
}

/** Like `decode`, but copies each binary field into its own buffer. */
export function decodeCopying(bytes: Uint8Array): unknown {
  const { length } = bytes;
  if (length <= shortInput.length) {
    shortInput.set(bytes);
    // An incomplete input must not reach the bytes of an earlier one.
    shortInput.fill(0, length);
    return copying.unpack(shortInput, length);
  }
  // Use a plain `Uint8Array`, because the fields of a `Buffer` would be `Buffer`s too.
  return copying.unpack(new Uint8Array(bytes.buffer, bytes.byteOffset, length));
}
