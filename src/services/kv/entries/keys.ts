/** Converts keys and values between text and the bytes of the protocol, and finds a key's shard. */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import { lockNameIn } from '../../../../actors/kv/key-order.js';
import { shardOf, slotOf } from '../../../../actors/shards/slots.js';

const ENCODER = new TextEncoder();
/** Keeps a leading byte order mark, so that a read returns what was put. */
const DECODER = new TextDecoder('utf-8', { ignoreBOM: true });
const REPLACEMENT = '\ufffd';
const LONE_SURROGATE = '\udcfd';
const NOT_ASCII = /[\u0080-\uffff]/;
const HASH_TAG = /^[^{]*\{([^}]+)\}/;

function textOf(bytes: Uint8Array): string {
  return DECODER.decode(bytes);
}

/**
 * Decodes a stored value. Invalid UTF-8 becomes a lone surrogate, which every write refuses.
 * The text of a binary value thus cannot be written back, even after an edit.
 */
export function valueTextOf(bytes: Uint8Array): string {
  const text = textOf(bytes);
  if (!text.includes(REPLACEMENT)) return text;
  const encoded = ENCODER.encode(text);
  const isValid = encoded.length === bytes.length && encoded.every((it, at) => it === bytes[at]);
  return isValid ? text : text.replaceAll(REPLACEMENT, LONE_SURROGATE);
}

export function byteStringOf(text: string): string {
  return NOT_ASCII.test(text) ? stringOf(ENCODER.encode(text)) : text;
}

export function keyTextOf(key: string): string {
  return NOT_ASCII.test(key) ? textOf(bytesOf(key)) : key;
}

/** The part of a key that `slotOf` hashes instead of the whole key, if there is one. */
export function hashTagOf(key: string): string | undefined {
  return HASH_TAG.exec(key)?.[1];
}

export function shardOfKey(key: string, shards: number): number {
  return shards === 1 ? 0 : shardOf(slotOf(bytesOf(key)), shards);
}

/** The shards that can have keys with this prefix. */
export function shardsOfPrefix(prefix: string, shards: number): number[] {
  const key = lockNameIn(prefix) ?? (hashTagOf(prefix) && prefix);
  if (key !== undefined) return [shardOfKey(key, shards)];
  return Array.from({ length: shards }, (_, shard) => shard);
}
