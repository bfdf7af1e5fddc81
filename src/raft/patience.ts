/**
 * What a leader could not do yet is asked for again while the caller waits. Only what the caller
 * has to decide comes back: a membership that cannot be, a change that somebody else has begun.
 */

import type { AdminRequest } from '../../actors/raft/clients.js';
import type { AdminOutcome, Refusal } from '../../machines/raft/effects.js';
import { sleep } from '../timers.js';
import type { Deadline } from './leader-watch.js';

/**
 * A leader takes no proposals while it hands over its office, which ends after an election
 * time-out: the pauses grow, so that a target that nobody reaches stops writes for ever less.
 */
const PAUSE_MS = 150;

/** What passes by itself. */
const PASSING: Readonly<Record<AdminRequest['type'], readonly Refusal[]>> = {
  status: [],
  transfer: ['busy', 'timeout'],
  change: ['timeout'],
};

export interface Asking {
  readonly deadline: Deadline;
  /** Whether it is worth while to go on; a transfer to a server that is dead is not. */
  readonly isPossible?: () => boolean;
  /** An earlier request has had its effect, though the answer said that it had not yet. */
  readonly isDone?: () => Promise<boolean>;
  readonly ask: (request: AdminRequest) => Promise<AdminOutcome>;
}

/** Resolves with the last answer when none is final before the deadline. */
export async function askUntilTaken(request: AdminRequest, asking: Asking): Promise<AdminOutcome> {
  const { deadline, ask } = asking;
  for (let pauseMs = PAUSE_MS; ; pauseMs *= 2) {
    const outcome = await ask(request);
    if (outcome.ok || !PASSING[request.type].includes(outcome.error)) return outcome;
    if (deadline.remainingMs <= pauseMs || asking.isPossible?.() === false) return outcome;
    await sleep(pauseMs);
    if (await asking.isDone?.()) return { ok: true };
  }
}
