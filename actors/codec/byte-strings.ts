/**
 * Bytes as a string with one character for each: V8 keeps it in one byte each, it can be the key of
 * a map, and a small one takes a sixth of what an array of bytes does.
 */

/** Above this a call with as many arguments would not fit the stack. */
const PIECE = 4096;

export function stringOf(bytes: Uint8Array): string {
  if (bytes.length <= PIECE) return pieceOf(bytes);
  let text = '';
  for (let at = 0; at < bytes.length; at += PIECE) {
    text += pieceOf(bytes.subarray(at, at + PIECE));
  }
  return text;
}

/** `apply` takes any array-like, and five times less than spreading one. */
function pieceOf(bytes: Uint8Array): string {
  return String.fromCharCode.apply(null, bytes as unknown as number[]);
}

export function bytesOf(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}
