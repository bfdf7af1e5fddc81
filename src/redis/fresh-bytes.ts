/** Memory for what is written over at once: Node has some that it does not clear first. */
export function freshBytes(sizeBytes: number): Uint8Array {
  return HAS_BUFFER ? Buffer.allocUnsafe(sizeBytes) : new Uint8Array(sizeBytes);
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
