/** The error for a Raft that breaks a rule of the interface, and the place of any error. */

/** The violation for an exception or a `Misuse` in a user's Raft. */
export const CODE_ERROR = 'code';

/** The message continues a sentence whose subject is the server, and then says what to do. */
export class Misuse extends Error {}

/** Marks the user's own files in stack traces. */
export const SOURCE_SCHEME = 'own-raft:///';
const FRAME = new RegExp(`${SOURCE_SCHEME}([^:\\s]+):(\\d+)`, 'g');
/** `new Function` puts two lines before the code. */
const HEADER_LINES = 2;
/** An error in a helper function is usually the mistake of a caller. */
const FRAMES_SHOWN = 2;

/** Returns a text such as ` at raft.ts:12`, or '' if the stack has no line of the user's files. */
export function placeOf(error: unknown): string {
  const frames = [...String((error as Error | undefined)?.stack).matchAll(FRAME)];
  const places = frames.map(([, file = '', line]) => {
    return `${decodeURIComponent(file)}:${Number(line) - HEADER_LINES}`;
  });
  const shown = [...new Set(places)].slice(0, FRAMES_SHOWN);
  return shown.length === 0 ? '' : ` at ${shown.join(', called from ')}`;
}

/** Continues a sentence whose subject is the server or the file. */
export function problemOf(error: unknown): string {
  return error instanceof Misuse ? error.message : `threw ${String(error)}`;
}
