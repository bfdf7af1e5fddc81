/**
 * Explains why a thread or process could not be started, and what to do about it. Node.js reports
 * only the system error's name, often without saying what it was starting.
 */
import { messageOf } from './errors.js';

/** Advice for each known error, matched against the error's code and message. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [
    /\bEAGAIN\b/,
    'this user or container has reached its limit on processes and threads: stop some, or ' +
      'raise the limit (ulimit -u, or the pids limit of the container)',
  ],
  [/\bE[MN]FILE\b/, 'too many files are open: raise the limit (ulimit -n)'],
  [
    /Cannot find (module|package)|does not provide an export/,
    "Conclave's files were replaced or removed while the program was running (restart it), " +
      "or a bundler has left them out (keep 'conclave' external)",
  ],
  [/\bENOMEM\b/, 'the system is out of memory'],
];

/** The message that `what` could not be started, with the reason and any known remedy. */
export function startFailure(what: string, error: unknown): string {
  const message = messageOf(error);
  const code = String((error as { code?: unknown } | undefined)?.code ?? '');
  const advice = ADVICE.find(([name]) => name.test(`${code} ${message}`))?.[1];
  return `${what} could not be started: ${message}${advice === undefined ? '' : `; ${advice}`}`;
}
