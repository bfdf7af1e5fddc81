/** The encoding of an admin command and its result, on a connection through a data directory. */
import { decode, encode, list, text } from '../../../../../actors/codec/schema.js';
import { describeFailure, failureError } from '../../../../runtime/host/failure.js';
import type { RelayedCall } from '../../../../store/remote/client-protocol.js';

/** Runs the words of an admin command, and resolves with `OK` or a JSON document. */
export type Command = (words: readonly string[]) => Promise<string>;

const ADMIN = 'admin';
const WORDS = list(text);

export function adminCall(words: readonly string[]): Omit<RelayedCall, 'type' | 'id'> {
  return { to: ADMIN, kind: 'rsmSubmit', timeoutMs: 0, payload: encode(WORDS, words) };
}

/** Returns undefined for any other call, such as a probe. Throws `MalformedMessage`. */
export function wordsIn({ to, payload }: RelayedCall): readonly string[] | undefined {
  return to === ADMIN ? decode(WORDS, payload) : undefined;
}

export async function encodeOutcome(outcome: Promise<string>): Promise<Uint8Array> {
  const document = await outcome.then(
    (result) => ({ result }),
    (error: unknown) => ({ error: describeFailure(error) }),
  );
  return encode(text, JSON.stringify(document));
}

/** Throws the command's error. */
export function resultIn(outcome: Uint8Array): string {
  const { result, error } = JSON.parse(decode(text, outcome));
  if (error !== undefined) throw failureError(error);
  return result;
}
