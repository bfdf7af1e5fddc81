/**
 * Converts bytes to and from a string with one character per byte. V8 stores such a string in one
 * byte per character. It can be a map key, and a short one takes a sixth of the memory of a
 * `Uint8Array`.
 */

/** The most arguments per `fromCharCode` call, to avoid overflowing the stack. */
const PIECE = 4096;

/** Up to this length, `shortStringOf` is faster than a view and a native call. */
export const SHORT_STRING = 128;
/** A reusable argument list for each length. V8 passes a plain array faster than a typed one. */
const CODES: number[][] = Array.from({ length: SHORT_STRING + 1 }, () => []);

export function shortStringOf(bytes: Uint8Array, start: number, length: number): string {
  const codes = CODES[length] as number[];
  for (let at = 0; at < length; at++) codes[at] = bytes[start + at] as number;
  return String.fromCharCode.apply(null, codes);
}

export function stringOf(bytes: Uint8Array): string {
  if (bytes.length <= SHORT_STRING) return shortStringOf(bytes, 0, bytes.length);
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
