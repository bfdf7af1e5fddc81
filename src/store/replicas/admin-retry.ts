/**
 * Retries admin requests after transient failures, until the caller's deadline. Errors that need a
 * decision from the caller, such as an invalid membership or a competing change, are not retried.
 */

import type { AdminRequest } from '../../../actors/raft/clients.js';
import type { AdminOutcome, Refusal } from '../../../machines/raft/effects.js';
import type { Deadline } from '../../runtime/support/deadline.js';
import { sleep } from '../../runtime/support/timers.js';

/**
 * The initial backoff. Each leadership transfer attempt blocks writes for up to an election
 * timeout. The backoff doubles, so that an unreachable target does not keep writes blocked.
 */
const PAUSE_MS = 150;

/** The transient errors of each request type. */
const TRANSIENT_ERRORS: Readonly<Record<AdminRequest['type'], readonly Refusal[]>> = {
  status: [],
  transfer: ['busy', 'timeout'],
  change: ['timeout'],
};

export interface RetryOptions {
  readonly deadline: Deadline;
  /** Returns false if retrying is pointless, for example because the transfer target is dead. */
  readonly isPossible?: () => boolean;
  /** Returns true if an earlier attempt took effect even though it reported a failure. */
  readonly isDone?: () => Promise<boolean>;
  readonly ask: (request: AdminRequest) => Promise<AdminOutcome>;
}

/** Retries with exponential backoff. Resolves with the last outcome when time runs out. */
export async function retryAdminRequest(
  request: AdminRequest,
  options: RetryOptions,
): Promise<AdminOutcome> {
  const { deadline, ask } = options;
  for (let pauseMs = PAUSE_MS; ; pauseMs *= 2) {
    const outcome = await ask(request);
    if (outcome.ok || !TRANSIENT_ERRORS[request.type].includes(outcome.error)) return outcome;
    if (deadline.remainingMs <= pauseMs || options.isPossible?.() === false) return outcome;
    await sleep(pauseMs);
    if (await options.isDone?.()) return { ok: true };
  }
}
