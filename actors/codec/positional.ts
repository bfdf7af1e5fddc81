/**
 * Messages and records as positional msgpack arrays: `[kind, term, …]`. No records and no shared
 * structures: a hostile message can replace a decoder's shared structures for good (msgpackr), and
 * positions are smaller and faster. msgpackr's build without `eval` works in a page with a strict
 * content-security policy.
 */
import { Packr } from 'msgpackr/index-no-eval';
import { SmallLists } from './small-lists.js';

const FORMAT = { useRecords: false, variableMapSize: true };
const packr = new Packr(FORMAT);
const smallLists = new SmallLists();
const copying = new Packr({ ...FORMAT, copyBuffers: true });

/** Plain data that survives the wire; `undefined` becomes null. */
export type Encodable =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Encodable[]
  | { readonly [key: string]: Encodable };

/**
 * Encodes into a buffer of its own (msgpackr packs into a shared pool, which must not leak out).
 */
export function encode(value: Encodable): Uint8Array {
  return encodeBehind(0, value);
}

/** The same, behind `free` bytes that are left to the caller. */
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
 * Decodes what `encode` made. Binary fields are views of `bytes`. Throws on what is no MessagePack;
 * what is, may be anything, so check it. No bytes change how later ones are decoded.
 */
export function decode(bytes: Uint8Array): unknown {
  return decodePart(bytes, 0, bytes.length);
}

/** The same, of what stands from `start` to `end`. */
export function decodePart(bytes: Uint8Array, start: number, end: number): unknown {
  const small = smallLists.decode(bytes, start, end);
  if (small !== undefined) return small;
  const isWhole = start === 0 && end === bytes.length;
  return packr.unpack(isWhole ? bytes : bytes.subarray(start, end));
}

/** The same; each binary field has a buffer of its own. */
export function decodeCopying(bytes: Uint8Array): unknown {
  const { buffer, byteOffset, length } = bytes;
  // The fields of a `Buffer` would be such, too.
  return copying.unpack(new Uint8Array(buffer, byteOffset, length));
}
