/**
 * HalfSipHash-1-3, a keyed hash. Clients do not know the seed, so they cannot choose keys that
 * collide (hash flooding). See Aumasson and Bernstein, "SipHash: a fast short-input PRF", 2012;
 * HalfSipHash is the 32-bit variant.
 */

/** Two 32-bit integers. No reply depends on the seed, so each replica may have its own. */
export type HashSeed = readonly [number, number];

const FINAL_ROUNDS = 3;

/** Returns a signed 32-bit hash. Sessions store such hashes, so the results must not change. */
export function hashOf(key: Uint8Array, [low, high]: HashSeed): number {
  const wordCount = (key.length >>> 2) + 1;
  let v0 = low | 0;
  let v1 = high | 0;
  let v2 = 0x6c796765 ^ low;
  let v3 = 0x74656462 ^ high;
  for (let round = 0; round < wordCount + FINAL_ROUNDS; round++) {
    // The last word holds the remaining bytes and the key length.
    let word = round === wordCount - 1 ? key.length << 24 : 0;
    const end = Math.min(4 * round + 4, key.length);
    for (let at = 4 * round; at < end; at++) word |= (key[at] as number) << (8 * (at & 3));
    if (round === wordCount) v2 ^= 0xff;
    v3 ^= word;
    v0 = (v0 + v1) | 0;
    v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
    v0 = (v0 << 16) | (v0 >>> 16);
    v2 = (v2 + v3) | 0;
    v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
    v0 = (v0 + v3) | 0;
    v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
    v2 = (v2 + v1) | 0;
    v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
    v2 = (v2 << 16) | (v2 >>> 16);
    v0 ^= word;
  }
  return v1 ^ v3;
}
