/**
 * Converts between a clerk's arguments and results, and the byte strings that the checkers compare.
 * It shares no code with the clerk, because the two would then share a mistake.
 */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';

/** The only byte in the scenario's values that is not valid UTF-8. */
export const BINARY = '\xff';

const NOT_ASCII = /[\u0080-\uffff]/;
const ENCODER = new TextEncoder();
const DECODER = new TextDecoder('utf-8', { ignoreBOM: true });

export function toUtf8(text: string): string {
  return NOT_ASCII.test(text) ? stringOf(ENCODER.encode(text)) : text;
}

export function fromUtf8(byteString: string): string {
  return NOT_ASCII.test(byteString) ? DECODER.decode(bytesOf(byteString)) : byteString;
}

/** The stored bytes of a value that was read as text. */
export function storedText(text: string): string {
  return text.split('\udcfd').map(toUtf8).join(BINARY);
}

/** The stored bytes of the value of an entry or a change that was read with the option `bytes`. */
export function storedValue(value: string | Uint8Array, bytes: boolean | undefined): string {
  if ((typeof value === 'string') === Boolean(bytes)) return 'a value of the wrong type';
  if (typeof value === 'string') return storedText(value);
  const stored = stringOf(value);
  // The caller owns these bytes, so no other reader may notice this change.
  value.fill(0);
  return stored;
}
