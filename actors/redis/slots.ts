/**
 * Which slot a key is in, and which shard a slot: Redis Cluster's CRC16 (XMODEM) modulo 16384. What
 * stands between the first braces of a key, if anything does, is hashed in the place of the key, so
 * that a client can keep keys together.
 */

export const SLOTS = 16_384;

const OPEN_BRACE = 0x7b;
const CLOSE_BRACE = 0x7d;

const CRC16 = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1;
  return crc & 0xffff;
});

export function slotOf(key: Uint8Array): number {
  let start = 0;
  let end = key.length;
  const open = key.indexOf(OPEN_BRACE);
  if (open >= 0) {
    const close = key.indexOf(CLOSE_BRACE, open + 1);
    if (close > open + 1) {
      start = open + 1;
      end = close;
    }
  }
  let crc = 0;
  for (let at = start; at < end; at++) crc = next(crc, key[at] as number);
  return crc % SLOTS;
}

/** One of as many buckets as there are slots, for the key as a whole: keys of a slot spread. */
export function bucketOf(key: Uint8Array): number {
  let crc = 0;
  for (let at = 0; at < key.length; at++) crc = next(crc, key[at] as number);
  return crc % SLOTS;
}

/** The shard of a slot, where `shards` have equal shares. */
export function shardOf(slot: number, shards: number): number {
  return Math.floor((slot * shards) / SLOTS);
}

function next(crc: number, byte: number): number {
  return ((crc << 8) & 0xffff) ^ (CRC16[(crc >> 8) ^ byte] as number);
}
