/** The follower's side of log replication: handling AppendEntries (Raft §5.3). */

import type { RaftEffect } from './effects.js';
import { adopt } from './election.js';
import { replaceLeader } from './failover.js';
import {
  firstConflict,
  type Index,
  lastIndexOfTermUpTo,
  runsOf,
  type Term,
  termAt,
} from './log-metadata.js';
import { awaitsSurvey, withVoteFloor } from './lost-entries.js';
import type { AppendResult, EventOf } from './messages.js';
import { replyTiming, saveHardState, skipRuns, withAppended } from './persistence.js';
import { draftOf, joined, type RaftContext, type Result } from './state.js';
import { armElection, postponeIn } from './timing.js';

type Append = EventOf<'appendEntries'>;

/**
 * Rejects an append from an older term. The reply's term makes the sender step down (Raft §5.1).
 */
export function rejectStaleAppend(context: RaftContext, event: Append): Result {
  return [context, [reject(context, event, event.prevIndex)]];
}

/** Handles entries, or a heartbeat, from the leader of the current or a newer term. */
export function acceptAppend(context: RaftContext, event: Append): Result {
  if (awaitsSurvey(context)) return [context, []];
  const follower = saveHardState(context, recognizeLeader(context, event));
  return joined(follower, appendIfLogsMatch(withVoteFloor(follower[0], event), event));
}

/** Records the sender as the leader, adopts its term and restarts the election timeout. */
export function recognizeLeader(
  context: RaftContext,
  event: { readonly from: string; readonly now: number; readonly term: number },
): Result {
  const { from, now } = event;
  const follower = draftOf(adopt(context, event.term));
  follower.leaderId = from;
  follower.slowVoter = null;
  follower.awaitsResult = false;
  // The leader sent this message before it died, so the message must not delay the election.
  if (event.term === context.deadTerm) return replaceLeader(follower, event);
  follower.contactAt = now;
  follower.leaderLoss = null;
  return armElection(postponeIn(follower, now), now);
}

/** The suspected leader has answered, so the failure hint was wrong. */
export function trustLeader(context: RaftContext, event: EventOf<'preVoteResult'>): Result {
  return recognizeLeader(context, event);
}

/** Checks that the logs match at `prevIndex`, and then stores, acknowledges and commits. */
function appendIfLogsMatch(context: RaftContext, event: Append): Result {
  const { prevIndex, prevTerm, count } = event;
  const { log, commitIndex } = context;
  // A committed entry is in every leader's log, so it matches even if this node has compacted it
  // (Raft §5.4; B8).
  if (prevIndex < commitIndex) return [context, acknowledge(context, event, commitIndex)];
  if (termAt(log, prevIndex) !== prevTerm) {
    return [context, [reject(context, event, prevIndex)]];
  }
  const matchIndex = prevIndex + count;
  const stored = storeNewEntries(context, event);
  const next = stored[0];
  const answered = joined(stored, [next, acknowledge(next, event, matchIndex)]);
  // Commit only entries that this message has verified to match the leader's log (Raft Figure 2,
  // receiver rule 5; B3).
  return joined(answered, commitTo(next, Math.min(event.commitIndex, matchIndex)));
}

/**
 * Appends the new entries. The log is truncated only at a real conflict, because a delayed message
 * must not remove entries that were acknowledged (Raft Figure 2, receiver rules 3 and 4; B2).
 */
function storeNewEntries(context: RaftContext, event: Append): Result {
  const { prevIndex, count, entries, configurations, now } = event;
  const conflict = firstConflict(context.log, prevIndex + 1, event.runs);
  const first = conflict ?? context.log.lastIndex + 1;
  if (first > prevIndex + count) return [context, []];
  const skip = first - prevIndex - 1;
  const runs = skipRuns(event.runs, skip);
  const appended = {
    first,
    runs,
    configurations: configurations.filter(([index]) => index >= first),
    sizeBytes: Math.ceil((entries.length * (count - skip)) / count),
  };
  const next = withAppended(context, appended, now);
  const token = next.writtenToken;
  return [next, [{ type: 'persistEntries', first, runs, skip, entries, token }]];
}

/** Raises the commit index and applies the newly committed entries in order. */
export function commitTo(context: RaftContext, index: Index): Result {
  if (index <= context.commitIndex) return [context, []];
  const first = context.commitIndex + 1;
  const runs = runsOf(context.log, first, index);
  const apply: RaftEffect = { type: 'apply', first, last: index, runs };
  const { incoming } = context;
  const next = draftOf(context);
  next.commitIndex = index;
  if (incoming === null || incoming.lastIndex > index) return [next, [apply]];
  // The snapshot being received is now obsolete, so drop its chunks (L12).
  next.incoming = null;
  return [next, [apply, { type: 'dropChunks' }]];
}

/**
 * Acknowledges the log up to `matchIndex`, once those entries are on disk. If the disk is slow, the
 * follower first acknowledges the part that is already durable, so that the leader does not mistake
 * a slow disk for a dead follower.
 */
function acknowledge(context: RaftContext, event: Append, matchIndex: Index): RaftEffect[] {
  const { durableIndex } = context;
  const isWritten = matchIndex <= durableIndex;
  const after = replyTiming(context, event.now);
  const whole = { isSuccess: true, matchIndex };
  if (isWritten || after === 'durable') return [answer(context, event, whole, after)];
  const early = answer(context, event, { isSuccess: true, matchIndex: durableIndex }, after);
  return event.count === 0 ? [early] : [early, answer(context, event, whole, 'durable')];
}

/**
 * Rejects an append, with a hint: the last local entry at or before `prevIndex` whose term is at
 * most `prevTerm`. The leader can then skip a whole term per round trip (Raft §5.3).
 */
function reject(context: RaftContext, event: Append, rejectedIndex: Index): RaftEffect {
  const { log } = context;
  const conflictIndex = lastIndexOfTermUpTo(log, event.prevIndex, event.prevTerm);
  const conflictTerm = termAt(log, conflictIndex) ?? 0;
  const where = { rejectedIndex, conflictIndex, conflictTerm };
  return answer(context, event, { isSuccess: false, ...where }, replyTiming(context, event.now));
}

/**
 * The heartbeat round to echo in a reply, or 0 if the request is from another term. Rounds restart
 * in every term and the reply carries the follower's term. Echoing an old round could therefore
 * confirm reads for a leader that has since been re-elected (H3).
 */
export function answeredRound(
  { currentTerm }: RaftContext,
  { term, round }: { readonly term: Term; readonly round: number },
): number {
  return term === currentTerm ? round : 0;
}

function answer(
  context: RaftContext,
  event: Append,
  fields: Partial<AppendResult>,
  after: 'now' | 'durable',
): RaftEffect {
  const message = {
    type: 'appendResult',
    term: context.currentTerm,
    round: answeredRound(context, event),
    isSuccess: fields.isSuccess ?? false,
    matchIndex: fields.matchIndex ?? 0,
    rejectedIndex: fields.rejectedIndex ?? 0,
    conflictIndex: fields.conflictIndex ?? 0,
    conflictTerm: fields.conflictTerm ?? 0,
  } as const;
  return { type: 'send', to: event.from, message, after };
}

/** Two leaders in one term violate Election Safety (S1). Crash rather than corrupt the log. */
export function failOnSecondLeader(context: RaftContext, event: { from: string }): Result {
  throw new Error(`'${context.id}' and '${event.from}' both lead term ${context.currentTerm}`);
}
