/**
 * CRC-32 (IEEE 802.3, as in zlib) in plain JavaScript, for the simulator and the visualizer. On
 * Node the log uses `zlib.crc32`, which returns the same values several times faster.
 */

/** Returns the checksum of `bytes`. To continue a checksum, pass the previous result as `seed`. */
export type Crc32 = (bytes: Uint8Array, seed?: number) => number;

const TABLE = makeTable();

function makeTable(): Uint32Array {
  const table = new Uint32Array(256);
  for (let byte = 0; byte < 256; byte++) {
    let value = byte;
    for (let bit = 0; bit < 8; bit++) value = (value >>> 1) ^ (value & 1 ? 0xedb88320 : 0);
    table[byte] = value;
  }
  return table;
}

export const crc32: Crc32 = (bytes, seed = 0) => {
  let crc = ~seed;
  for (let at = 0; at < bytes.length; at++) {
    crc = (crc >>> 8) ^ (TABLE[(crc ^ (bytes[at] as number)) & 0xff] as number);
  }
  return ~crc >>> 0;
};
