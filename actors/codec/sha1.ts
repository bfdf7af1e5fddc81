/**
 * SHA-1 (FIPS 180-4, 6.1), which Redis uses to name scripts. It is not used for security. It is
 * implemented here because `actors/` may not import `node:crypto`.
 */

const BLOCK_BYTES = 64;
const ROUNDS = 80;
const START = [0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0];

const SCHEDULE = new Int32Array(ROUNDS);

function rotated(word: number, count: number): number {
  return (word << count) | (word >>> (32 - count));
}

/** Returns the digest as 40 hexadecimal digits. */
export function sha1(bytes: Uint8Array): string {
  const state = Int32Array.from(START);
  const whole = bytes.length - (bytes.length % BLOCK_BYTES);
  for (let at = 0; at < whole; at += BLOCK_BYTES) addBlock(state, bytes, at);
  const rest = bytes.subarray(whole);
  const end = new Uint8Array(rest.length < BLOCK_BYTES - 8 ? BLOCK_BYTES : 2 * BLOCK_BYTES);
  end.set(rest);
  end[rest.length] = 0x80;
  const view = new DataView(end.buffer);
  view.setBigUint64(end.length - 8, BigInt(bytes.length) * 8n);
  for (let at = 0; at < end.length; at += BLOCK_BYTES) addBlock(state, end, at);
  return Array.from(state, (word) => (word >>> 0).toString(16).padStart(8, '0')).join('');
}

function addBlock(state: Int32Array, bytes: Uint8Array, start: number): void {
  const words = SCHEDULE;
  for (let at = 0; at < 16; at++) {
    const from = start + 4 * at;
    words[at] =
      ((bytes[from] as number) << 24) |
      ((bytes[from + 1] as number) << 16) |
      ((bytes[from + 2] as number) << 8) |
      (bytes[from + 3] as number);
  }
  for (let at = 16; at < ROUNDS; at++) {
    const near = (words[at - 3] as number) ^ (words[at - 8] as number);
    const far = (words[at - 14] as number) ^ (words[at - 16] as number);
    words[at] = rotated(near ^ far, 1);
  }
  let [a = 0, b = 0, c = 0, d = 0, e = 0] = state;
  for (let at = 0; at < ROUNDS; at++) {
    const next = (rotated(a, 5) + mixed(at, b, c, d) + e + (words[at] as number)) | 0;
    e = d;
    d = c;
    c = rotated(b, 30);
    b = a;
    a = next;
  }
  state[0] = (state[0] as number) + a;
  state[1] = (state[1] as number) + b;
  state[2] = (state[2] as number) + c;
  state[3] = (state[3] as number) + d;
  state[4] = (state[4] as number) + e;
}

/** The round function plus the round constant. */
function mixed(round: number, b: number, c: number, d: number): number {
  if (round < 20) return ((b & c) | (~b & d)) + 0x5a827999;
  if (round < 40) return (b ^ c ^ d) + 0x6ed9eba1;
  if (round < 60) return ((b & c) | (b & d) | (c & d)) + 0x8f1bbcdc;
  return (b ^ c ^ d) + 0xca62c1d6;
}
