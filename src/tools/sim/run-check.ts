/** Interprets the result of a check that a user has written. */
import { messageOf } from '../../runtime/support/errors.js';

/** Returns the problem, or undefined if the check passes. `subject` says what was checked. */
export function runCheck(
  name: string,
  check: () => unknown,
  subject?: () => string,
): string | undefined {
  try {
    const result = check();
    if (result instanceof Promise) return `${name} returned a promise; remove its 'async'`;
    if (result instanceof Error) return `${name} returned ${result}`;
    if (result === false) return `${name} returned false${subject ? ` for ${subject()}` : ''}`;
    return typeof result === 'string' && result !== '' ? result : undefined;
  } catch (error) {
    return messageOf(error);
  }
}
