/** Adds the position in the user's code to the message of an exception. */
import { relative } from 'node:path';

/** Returns the message unchanged if the stack has only frames of Conclave and of packages. */
export async function withUserLine(message: string, stack = ''): Promise<string> {
  // Only a failure needs this module, which loads the compiler.
  const { firstUserFrame } = await import('../../runtime/loader/diagnosis.js');
  const frame = firstUserFrame(stack);
  if (frame === undefined) return message;
  const near = relative('.', frame.path);
  return `${message} (at ${near.startsWith('..') ? frame.path : near}:${frame.line})`;
}
