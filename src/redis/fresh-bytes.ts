/** Memory for what is written over at once: Node has some that it does not clear first. */
export function freshBytes(sizeBytes: number): Uint8Array {
  return HAS_BUFFER ? Buffer.allocUnsafe(sizeBytes) : new Uint8Array(sizeBytes);
}

/** Up to that a loop is quicker than a view and its copy. */
const SHORT_BYTES_MAX = 32;

/** A copy of the first so many. */
export function copied(bytes: Uint8Array, sizeBytes: number): Uint8Array {
  const copy = freshBytes(sizeBytes);
  if (sizeBytes > SHORT_BYTES_MAX) copy.set(bytes.subarray(0, sizeBytes));
  else for (let at = 0; at < sizeBytes; at++) copy[at] = bytes[at] as number;
  return copy;
}

/** A copy of all, one after the other. */
export function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const whole = freshBytes(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}

const HAS_BUFFER = typeof Buffer !== 'undefined';
