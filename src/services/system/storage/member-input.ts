/**
 * The record of a member that was created with its own input keeps that input, because a deploy
 * computes the initial context again (`added-fields.ts`). The input is encoded only once.
 */
import { decodeStructured, encodeStructured } from '../../../runtime/structured/structured.js';
import { LOSSLESS } from '../messaging/messages.js';

export function encodeInput(input: unknown): Uint8Array | undefined {
  return input === undefined ? undefined : encodeStructured(input, LOSSLESS);
}

export function decodeInput(bytes: Uint8Array | undefined): unknown {
  return bytes && decodeStructured(bytes);
}
