/** Adds the position in the user's code to the message of an exception. */
import { relative } from 'node:path';
import { firstUserFrame } from '../../runtime/loader/frames.js';

/** Returns the message unchanged if the stack has only frames of Conclave and of packages. */
export function withUserLine(message: string, stack = ''): string {
  const frame = firstUserFrame(stack);
  if (frame === undefined) return message;
  const near = relative('.', frame.path);
  return `${message} (at ${near.startsWith('..') ? frame.path : near}:${frame.line})`;
}
