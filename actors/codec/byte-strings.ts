/**
 * Converts bytes to and from a string with one character per byte. V8 stores such a string in one
 * byte per character. It can be a map key, and a short one takes a sixth of the memory of a
 * `Uint8Array`.
 */

/** The most arguments per `fromCharCode` call, to avoid overflowing the stack. */
const PIECE = 4096;

export function stringOf(bytes: Uint8Array): string {
  if (bytes.length <= PIECE) return pieceOf(bytes);
  let text = '';
  for (let at = 0; at < bytes.length; at += PIECE) {
    text += pieceOf(bytes.subarray(at, at + PIECE));
  }
  return text;
}

/** `apply` accepts any array-like value, and is five times as fast as spreading. */
function pieceOf(bytes: Uint8Array): string {
  return String.fromCharCode.apply(null, bytes as unknown as number[]);
}

export function bytesOf(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}
