/**
 * Leadership transfer (thesis §3.10). The leader stops accepting proposals, brings the target up to
 * date and sends it `timeoutNow`. If the transfer takes longer than an election timeout, the leader
 * aborts it and accepts proposals again.
 */
import type { NodeId } from './configuration.js';
import type { AdminOutcome, RaftEffect, Refusal } from './effects.js';
import type { EventOf, Micros, Waiter } from './messages.js';
import { progressOf, replicateAll } from './replication.js';
import {
  chain,
  configurationOf,
  leaderOf,
  type RaftContext,
  type Result,
  withLeader,
} from './state.js';
import { clearDeferred } from './thrifty.js';
import { diskTimeout } from './timing.js';

type Request = EventOf<'transferRequested'>;

/** The target must be another voter, because a learner cannot win an election (E5). */
export function mayTransfer(context: RaftContext, { target }: Request): boolean {
  return target !== context.id && configurationOf(context).voters.includes(target);
}

export function beginTransfer(context: RaftContext, event: Request): Result {
  const { target, waiter, now } = event;
  const deadline = now + diskTimeout(context, now);
  const transfer = { target, waiter, deadline };
  return chain(
    // The target may now be elected despite stickiness, so the lease is no longer safe.
    withLeader(clearDeferred(context), { transfer, transferStarted: true }),
    (next) => replicateAll(next, 'entries'),
    (next) => [next, pushTarget(next, target)],
  );
}

/**
 * Rejects a transfer to a non-voter. A transfer to the current leader succeeds, because the target
 * may have just been elected.
 */
export function refuseTransfer(context: RaftContext, { target, waiter }: Request): Result {
  if (target === context.id) return [context, [answerAdmin(waiter, { ok: true })]];
  return [context, [answerAdmin(waiter, failed(context, 'invalid', `'${target}' is not a voter`))]];
}

/** After a reply from the target, sends `timeoutNow` if the target is now up to date. */
export function advanceTransfer(context: RaftContext, from: NodeId): Result {
  const { transfer } = leaderOf(context);
  if (transfer === null || transfer.target !== from) return [context, []];
  return [context, pushTarget(context, from)];
}

/** Runs at each heartbeat. Resends `timeoutNow` (E6), or aborts a transfer that timed out (E2). */
export function reviewTransfer(context: RaftContext, now: Micros): Result {
  const { transfer } = leaderOf(context);
  if (transfer === null) return [context, []];
  const { target, waiter, deadline } = transfer;
  if (now < deadline) return [context, pushTarget(context, target)];
  const outcome = failed(context, 'timeout', `'${target}' did not take over in time`);
  return [withLeader(context, { transfer: null }), [answerAdmin(waiter, outcome)]];
}

export function isTransferOver(context: RaftContext): boolean {
  return context.leader?.transfer === null;
}

function pushTarget(context: RaftContext, target: NodeId): RaftEffect[] {
  const progress = progressOf(leaderOf(context), target);
  if (progress === undefined || progress.matchIndex < context.log.lastIndex) return [];
  const message = { type: 'timeoutNow', term: context.currentTerm } as const;
  return [{ type: 'send', to: target, message, after: 'now' }];
}

export function answerAdmin(waiter: Waiter, outcome: AdminOutcome): RaftEffect {
  return { type: 'answerAdmin', waiter, outcome };
}

export function failed(context: RaftContext, error: Refusal, detail: string): AdminOutcome {
  return { ok: false, error, leader: context.leaderId, detail };
}

/** Rejects an admin request because this node is not the leader or is transferring leadership. */
export function refuseAdmin(
  context: RaftContext,
  { waiter }: Request | EventOf<'changeRequested'>,
): Result {
  const isLeader = context.leader !== null;
  const detail = isLeader ? 'a leadership transfer is in progress' : 'this node is not the leader';
  const outcome = failed(context, isLeader ? 'busy' : 'notLeader', detail);
  return [context, [answerAdmin(waiter, outcome)]];
}
