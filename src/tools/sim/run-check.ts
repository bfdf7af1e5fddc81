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

/** Only true meets a goal. Returns a value that `runCheck` interprets accordingly. */
export function goalResult(name: string, result: unknown): unknown {
  const isProblem = result instanceof Promise || result instanceof Error;
  if (typeof result === 'boolean' || isProblem || (typeof result === 'string' && result !== '')) {
    return result;
  }
  const kind = Array.isArray(result) ? 'an array' : `a value of type ${typeof result}`;
  const text = Object(result) === result ? kind : result === '' ? "''" : String(result);
  return `${name} returned ${text}, and only true meets it`;
}
