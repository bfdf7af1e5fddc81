/** The follower's side of replication: what it accepts, and what it answers (Raft §5.3). */

import { draftOf } from './drafts.js';
import type { RaftEffect } from './effects.js';
import { adopt } from './election.js';
import {
  firstConflict,
  type Index,
  lastIndexOfTermUpTo,
  runsOf,
  type Term,
  termAt,
} from './log-metadata.js';
import { withVoteFloor } from './lost-entries.js';
import type { AppendResult, EventOf } from './messages.js';
import { saveHardState, skipRuns, whenHeard, withAppended } from './persistence.js';
import { joined, type RaftContext, type Result } from './state.js';
import { armElection, postponeIn } from './timing.js';

type Append = EventOf<'appendEntries'>;

/** A message of an old leader: the answer's term deposes it (Raft §5.1). */
export function rejectStaleAppend(context: RaftContext, event: Append): Result {
  return [context, [reject(context, event, event.prevIndex)]];
}

/** Entries, or a heartbeat, of the current term's leader. */
export function acceptAppend(context: RaftContext, event: Append): Result {
  const led = saveHardState(context, follows(context, event));
  return joined(led, take(withVoteFloor(led[0], event), event));
}

/** Only a leader sends these: the node follows it, and puts off its own election. */
export function follows(
  context: RaftContext,
  event: { readonly from: string; readonly now: number; readonly term: number },
): Result {
  const { from, now } = event;
  const led = draftOf(adopt(context, event.term));
  led.leaderId = from;
  led.contactAt = now;
  led.votersSyncMicros = 0;
  return armElection(postponeIn(led, now), now);
}

function take(context: RaftContext, event: Append): Result {
  const { prevIndex, prevTerm, count } = event;
  const { log, commitIndex } = context;
  // What is committed agrees with every leader, compacted or not (Raft §5.4; B8).
  if (prevIndex < commitIndex) return [context, accept(context, event, commitIndex)];
  if (termAt(log, prevIndex) !== prevTerm) {
    return [context, [reject(context, event, prevIndex)]];
  }
  const matchIndex = prevIndex + count;
  const stored = store(context, event);
  const next = stored[0];
  const answered = joined(stored, [next, accept(next, event, matchIndex)]);
  // Never beyond what this message has verified (Raft §5.3, receiver rule 5; B3).
  return joined(answered, commitTo(next, Math.min(event.commitIndex, matchIndex)));
}

/** Removes entries only from the first that conflicts (Raft §5.3, receiver rules 3 and 4; B2). */
function store(context: RaftContext, event: Append): Result {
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

/** A node applies what is committed, in order, once. */
export function commitTo(context: RaftContext, index: Index): Result {
  if (index <= context.commitIndex) return [context, []];
  const first = context.commitIndex + 1;
  const runs = runsOf(context.log, first, index);
  const apply: RaftEffect = { type: 'apply', first, last: index, runs };
  const { incoming } = context;
  const next = draftOf(context);
  next.commitIndex = index;
  if (incoming === null || incoming.lastIndex > index) return [next, [apply]];
  // A snapshot that was on its way would bring nothing new: its pieces are let go (L12).
  next.incoming = null;
  return [next, [apply, { type: 'dropChunks' }]];
}

/**
 * The log agrees with the leader's up to `matchIndex`; what is acknowledged is on disk. Where that
 * takes long the leader hears at once what is there already: a heartbeat waits for no disk.
 */
function accept(context: RaftContext, event: Append, matchIndex: Index): RaftEffect[] {
  const { durableIndex } = context;
  const isWritten = matchIndex <= durableIndex;
  const after = whenHeard(context, event.now);
  const whole = { isSuccess: true, matchIndex };
  if (isWritten || after === 'durable') return [answer(context, event, whole, after)];
  const early = answer(context, event, { isSuccess: true, matchIndex: durableIndex }, after);
  return event.count === 0 ? [early] : [early, answer(context, event, whole, 'durable')];
}

/**
 * Says where to look next: the last entry at or below the one asked for whose term is not newer
 * than the leader's there. One round trip then passes over a whole term (Raft §5.3).
 */
function reject(context: RaftContext, event: Append, rejectedIndex: Index): RaftEffect {
  const { log } = context;
  const conflictIndex = lastIndexOfTermUpTo(log, event.prevIndex, event.prevTerm);
  const conflictTerm = termAt(log, conflictIndex) ?? 0;
  const where = { rejectedIndex, conflictIndex, conflictTerm };
  return answer(context, event, { isSuccess: false, ...where }, whenHeard(context, event.now));
}

/**
 * The round that an answer confirms. Each term counts its rounds anew, and the answer bears the
 * term of who answers: a message that comes late from a leader's earlier term must confirm nothing
 * when that leader is in office again, in the term of the answer (H3).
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

/** Two leaders of one term cannot be: better no node than a wrong one (S1). */
export function failOnSecondLeader(context: RaftContext, event: { from: string }): Result {
  throw new Error(`'${context.id}' and '${event.from}' both lead term ${context.currentTerm}`);
}
