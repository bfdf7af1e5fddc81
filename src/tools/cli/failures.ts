/** Converts any error into an exit code, a stable error code and a message for the user. */

import {
  ConclaveError,
  codeOf,
  messageOf,
  messageWithRemedy,
} from '../../runtime/support/errors.js';
import { startFailure } from '../../runtime/support/start-failure.js';

export interface Failure {
  /** A code from `ERROR_CODES`, or an operating system code such as `ENOSPC`. */
  readonly code: string;
  readonly message: string;
}

export function describeFailure(error: unknown): Failure {
  if (error instanceof ConclaveError) return { code: error.code, message: error.message };
  const code = codeOf(error);
  if (code !== undefined && /^E[A-Z0-9]+$/.test(code)) {
    return { code, message: messageWithRemedy(error) };
  }
  if (code === 'ERR_WORKER_INIT_FAILED') {
    return { code: 'ACTOR_FAILED', message: startFailure('a thread', error) };
  }
  return {
    code: 'INTERNAL',
    message: `${messageOf(error)} (this is a bug in Conclave; --verbose shows the stack trace)`,
  };
}

/** Returns the stack traces of an error and its causes, for `--verbose`. */
export function stackOf(error: unknown): string {
  const stacks: string[] = [];
  const seen = new Set<unknown>();
  let next: unknown = error;
  while (next !== undefined && next !== null && !seen.has(next)) {
    seen.add(next);
    stacks.push(next instanceof Error ? (next.stack ?? next.message) : String(next));
    next = next instanceof Error ? next.cause : undefined;
  }
  return stacks.join('\ncaused by: ');
}
