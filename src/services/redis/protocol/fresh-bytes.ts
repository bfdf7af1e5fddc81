/** Allocates memory that may be uninitialized. The caller must overwrite it. */
export function freshBytes(sizeBytes: number): Uint8Array {
  return HAS_BUFFER ? Buffer.allocUnsafe(sizeBytes) : new Uint8Array(sizeBytes);
}

/** Up to this size, a loop is faster than `subarray` and `set`. */
const SHORT_BYTES_MAX = 32;

/** Returns a copy of the first `sizeBytes` bytes. */
export function copied(bytes: Uint8Array, sizeBytes: number): Uint8Array {
  const copy = freshBytes(sizeBytes);
  if (sizeBytes > SHORT_BYTES_MAX) copy.set(bytes.subarray(0, sizeBytes));
  else for (let at = 0; at < sizeBytes; at++) copy[at] = bytes[at] as number;
  return copy;
}

/** Concatenates the pieces into a new array. */
export function concatBytes(pieces: readonly Uint8Array[]): Uint8Array {
  const whole = freshBytes(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}

const HAS_BUFFER = typeof Buffer !== 'undefined';
