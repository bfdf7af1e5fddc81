/** Converts keys between text and the byte strings of the protocol, and finds their shards. */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import { lockNameIn } from '../../../../actors/kv/key-order.js';
import { shardOf, slotOf } from '../../../../actors/shards/slots.js';

const ENCODER = new TextEncoder();
/** Keeps a leading byte order mark, so that a read returns what was put. */
const DECODER = new TextDecoder('utf-8', { ignoreBOM: true });
const NOT_ASCII = /[\u0080-\uffff]/;
const HASH_TAG = /^[^{]*\{([^}]+)\}/;

export function textOf(bytes: Uint8Array): string {
  return DECODER.decode(bytes);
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
