/**
 * Maps keys to hash slots and slots to shards. As in Redis Cluster, the slot is the key's CRC16
 * (XMODEM) modulo 16384. If a key has a non-empty hash tag in braces, only the tag is hashed, which
 * lets a client keep related keys together.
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
  let crc = 0;
  let open = -1;
  // Look for the brace while hashing: calling `indexOf` costs more than hashing a typical key.
  for (let at = 0; at < key.length; at++) {
    const byte = key[at] as number;
    if (byte === OPEN_BRACE && open < 0) open = at;
    crc = next(crc, byte);
  }
  const close = open < 0 ? open : key.indexOf(CLOSE_BRACE, open + 1);
  return close > open + 1 ? bucketOf(key.subarray(open + 1, close)) : crc % SLOTS;
}

/** Hashes the whole key, ignoring hash tags, so that keys with the same tag are spread out. */
export function bucketOf(key: Uint8Array): number {
  let crc = 0;
  for (let at = 0; at < key.length; at++) crc = next(crc, key[at] as number);
  return crc % SLOTS;
}

/** Returns the shard of a slot. Each shard has an equal, contiguous range of slots. */
export function shardOf(slot: number, shards: number): number {
  return Math.floor((slot * shards) / SLOTS);
}

function next(crc: number, byte: number): number {
  return ((crc << 8) & 0xffff) ^ (CRC16[(crc >> 8) ^ byte] as number);
}
