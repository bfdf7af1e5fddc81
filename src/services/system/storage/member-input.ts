/**
 * The record of a member that was created with its own input keeps that input, because a deploy
 * computes the initial context again (`added-fields.ts`). The same holds for each child machine.
 * The input is encoded only once.
 */
import { decodeStructured, encodeStructured } from '../../../runtime/structured/structured.js';
import { LOSSLESS } from '../messaging/messages.js';

export function encodeInput(input: unknown): Uint8Array | undefined {
  return input === undefined ? undefined : encodeStructured(input, LOSSLESS);
}

/** The input of a child need not be plain data. If it is not, decoding the result throws. */
export function encodeChildInput(input: unknown): Uint8Array | undefined {
  try {
    return encodeInput(input);
  } catch {
    return new Uint8Array();
  }
}

export function decodeInput(bytes: Uint8Array | undefined): unknown {
  return bytes && decodeStructured(bytes);
}
