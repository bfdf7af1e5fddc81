/** Splits bytes at arbitrary points, as a socket, a pipe or a file read might. */

/**
 * The bytes in pieces of the lengths that `lengths` gives, which never ends; 0 counts as 1. Each
 * piece is in memory of its own that is spoilt when the next one is asked for, as a buffer that is
 * used again.
 */
export function* inPieces(
  bytes: Uint8Array,
  lengths: Iterator<number>,
): Generator<Uint8Array, void, void> {
  for (let at = 0; at < bytes.length;) {
    const end = at + Math.max(1, lengths.next().value as number);
    const piece = new Uint8Array(bytes.subarray(at, end));
    yield piece;
    piece.fill(0x21);
    at = end;
  }
}
