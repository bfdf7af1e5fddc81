/**
 * The CRC-64 of `DUMP` payloads and RDB files: polynomial ad93d23594c935a9, reflected. It is
 * computed in two 32-bit halves.
 */
const [POLYNOMIAL_HIGH, POLYNOMIAL_LOW] = [0x95ac9329, 0xac4bc9b5];

const HIGH = new Uint32Array(256);
const LOW = new Uint32Array(256);

for (let byte = 0; byte < 256; byte++) {
  let [high, low] = [0, byte];
  for (let bit = 0; bit < 8; bit++) {
    const isOdd = (low & 1) === 1;
    low = (low >>> 1) | (high << 31);
    high >>>= 1;
    if (isOdd) {
      low ^= POLYNOMIAL_LOW;
      high ^= POLYNOMIAL_HIGH;
    }
  }
  HIGH[byte] = high;
  LOW[byte] = low;
}

/** Returns 8 little-endian bytes. Pass the previous result as `before` to continue a checksum. */
export function crc64(bytes: Uint8Array, before: Uint8Array = new Uint8Array(8)): Uint8Array {
  const start = new DataView(before.buffer, before.byteOffset);
  let [high, low] = [start.getUint32(4, true), start.getUint32(0, true)];
  for (let at = 0; at < bytes.length; at++) {
    const index = (low ^ (bytes[at] as number)) & 0xff;
    low = ((low >>> 8) | (high << 24)) ^ (LOW[index] as number);
    high = (high >>> 8) ^ (HIGH[index] as number);
  }
  const sum = new Uint8Array(8);
  const view = new DataView(sum.buffer);
  view.setUint32(0, low >>> 0, true);
  view.setUint32(4, high >>> 0, true);
  return sum;
}
