/**
 * The leader's side of log replication. Appends are pipelined within a flow-control window. While
 * the leader does not know where a follower's log matches, it probes with one message at a time. If
 * the follower needs compacted entries, it gets a snapshot (Raft §5.3, §7; thesis §10.2).
 */

import { limit } from '../limits.js';
import { membersOf, type NodeId } from './configuration.js';
import type { RaftEffect } from './effects.js';
import { bytesOf, type Index, lastWithin, runsOf, type Term, termAt } from './log-metadata.js';
import { withLossNotice } from './lost-entries.js';
import type { EventOf, Micros } from './messages.js';
import { withAppended } from './persistence.js';
import { isSilent } from './retention.js';
import {
  changeProgress,
  configurationOf,
  draftOfLeader,
  draftOfProgress,
  joined,
  type LeaderState,
  leaderOf,
  type Progress,
  type RaftContext,
  type Result,
  withLeader,
  withLeaderState,
} from './state.js';

/**
 * The maximum number of unconfirmed rounds whose send time the leader keeps. Omitting a round is
 * safe, because that can only shorten the lease.
 */
export const ROUNDS_MAX = limit('raft.rounds', 64, [1, 4]);

/**
 * Why the leader is sending. `entries`: send new entries, if any. `round`: send at least an empty
 * append, because the round needs replies. `heartbeat`: also resend a snapshot chunk.
 */
type Cause = 'entries' | 'round' | 'heartbeat';

/** The initial progress of a follower (Raft Figure 2, "volatile state on leaders"). */
function freshProgress(lastIndex: Index, now: Micros): Progress {
  return {
    matchIndex: 0,
    matchRound: 0,
    loss: null,
    nextIndex: lastIndex + 1,
    mode: 'probe',
    isPaused: false,
    lastReplyAt: now,
    round: 0,
    transfer: null,
    isCatchingUp: false,
  };
}

export function progressOf(leader: LeaderState, id: NodeId): Progress | undefined {
  for (const entry of leader.progress) if (entry[0] === id) return entry[1];
  return undefined;
}

export function withProgress(context: RaftContext, id: NodeId, progress: Progress): RaftContext {
  const leader = draftOfLeader(leaderOf(context));
  leader.progress = leader.progress.map((entry) => (entry[0] === id ? [id, progress] : entry));
  return withLeaderState(context, leader);
}

/** Matches `progress` to the latest configuration: adds new members and drops removed ones. */
export function syncProgress(context: RaftContext, now: Micros): Result {
  const leader = leaderOf(context);
  const members = membersOf(configurationOf(context)).filter((id) => id !== context.id);
  const fresh = freshProgress(context.log.lastIndex, now);
  const progress = members.map((id) => [id, progressOf(leader, id) ?? fresh] as const);
  const released = leader.progress.filter(([id, it]) => {
    return it.transfer !== null && !members.includes(id);
  });
  const effects = released.map(([to]): RaftEffect => ({ type: 'releaseSnapshot', to }));
  return [withLeader(context, { progress, deferred: [], selection: null }), effects];
}

/** The leader appends, and replicates in parallel with its own disk write (thesis §10.2.1). */
export function propose(context: RaftContext, event: EventOf<'propose'>): Result {
  const { log, currentTerm, commitIndex, options } = context;
  const { count, entries, waiters, now } = event;
  if (bytesOf(log, commitIndex + 1, log.lastIndex) > options.uncommittedBytesMax) {
    return refuse(context, event, 'busy');
  }
  const first = log.lastIndex + 1;
  const runs = [[currentTerm, count]] as const;
  const sizeBytes = entries.length;
  const next = withAppended(context, { first, runs, configurations: [], sizeBytes }, now);
  const token = next.writtenToken;
  const effects: RaftEffect[] = [
    { type: 'persistEntries', first, runs, skip: 0, entries, token },
    { type: 'admit', first, term: currentTerm, waiters },
  ];
  return joined([next, effects], replicateAll(next, 'entries'));
}

/** Rejects proposals or reads, and tells the callers which node is the leader, if known. */
export function refuse(
  context: RaftContext,
  { type, waiters }: EventOf<'propose'> | EventOf<'readsRequested'>,
  error: 'notLeader' | 'busy' = context.leader === null ? 'notLeader' : 'busy',
): Result {
  const request = type === 'propose' ? 'propose' : 'read';
  const { currentTerm: term, leaderId: leader } = context;
  return [context, [{ type: 'refuse', request, waiters, error, term, leader }]];
}

/** Replicates to every follower that is not deferred. At a heartbeat, no follower is deferred. */
export function replicateAll(context: RaftContext, cause: Cause): Result {
  const leader = draftOfLeader(leaderOf(context));
  const effects: RaftEffect[] = [];
  let hasDeferred = false;
  leader.progress = leader.progress.map((entry) => {
    const to = entry[0];
    if (isDeferred(leader, to, entry[1])) {
      hasDeferred = true;
      return entry;
    }
    const next = replicate({ context, to, cause, effects }, entry[1]);
    return next === entry[1] ? entry : [to, next];
  });
  const next = withLeaderState(context, leader);
  return hasDeferred ? joined([next, effects], armDeferredTimer(next)) : [next, effects];
}

/** Whether this follower is deferred and gets its entries later, in a batch (`thrifty.ts`). */
function isDeferred(leader: LeaderState, id: NodeId, { mode }: Progress): boolean {
  return mode === 'replicate' && leader.deferred.includes(id);
}

/** Starts the timer that updates the deferred followers, unless it is already running. */
export function armDeferredTimer(context: RaftContext): Result {
  const { awaited, round } = leaderOf(context);
  if (awaited !== null) return [context, []];
  const { log, options } = context;
  const timer = { timer: 'reserve', delayMicros: options.reserveMicros } as const;
  return [
    withLeader(context, { awaited: { lastIndex: log.lastIndex, round } }),
    [{ type: 'setTimer', ...timer }],
  ];
}

export function replicateTo(context: RaftContext, to: NodeId): Result {
  const leader = leaderOf(context);
  const progress = progressOf(leader, to);
  if (progress === undefined) return [context, []];
  if (isDeferred(leader, to, progress)) {
    return progress.nextIndex > context.log.lastIndex ? [context, []] : armDeferredTimer(context);
  }
  const effects: RaftEffect[] = [];
  const next = replicate({ context, to, cause: 'entries', effects }, progress);
  return next === progress ? [context, effects] : [withProgress(context, to, next), effects];
}

/** Starts a heartbeat round. Replies from a quorum confirm the leadership (thesis §6.4). */
export function startRound(
  context: RaftContext,
  now: Micros,
  cause: 'round' | 'heartbeat',
): Result {
  const leader = leaderOf(context);
  const round = leader.round + 1;
  const isFull = leader.rounds.length >= ROUNDS_MAX();
  const rounds = isFull ? leader.rounds : [...leader.rounds, [round, now] as const];
  return replicateAll(withLeader(context, { round, rounds }), cause);
}

/** The arguments for replicating to one follower. Messages are appended to `effects`. */
interface Sending {
  readonly context: RaftContext;
  readonly to: NodeId;
  readonly cause: Cause;
  readonly effects: RaftEffect[];
}

/** Sends the messages that the follower's mode calls for, and returns its updated progress. */
function replicate(sending: Sending, progress: Progress): Progress {
  if (progress.mode === 'snapshot') return heartbeatDuringSnapshot(sending, progress);
  if (progress.nextIndex < sending.context.log.firstIndex) return beginTransfer(sending, progress);
  return progress.mode === 'replicate' ? stream(sending, progress) : probe(sending, progress);
}

/** Sends one append at a time until the leader finds where the two logs match. */
function probe(sending: Sending, progress: Progress): Progress {
  const { context, cause, effects } = sending;
  const { log, options } = context;
  const { nextIndex, isPaused } = progress;
  if (isPaused) {
    if (cause !== 'entries') effects.push(append(sending, progress, nextIndex, nextIndex - 1));
    return progress;
  }
  const last = lastWithin(log, nextIndex, log.lastIndex, options.appendBytesMax);
  effects.push(append(sending, progress, nextIndex, last));
  return changeProgress(progress, { isPaused: true });
}

/** Sends all entries that fit in the flow-control window, in messages of bounded size. */
function stream(sending: Sending, progress: Progress): Progress {
  const { context, cause, effects } = sending;
  const { log, options } = context;
  const { matchIndex, nextIndex } = progress;
  const reach = Math.min(log.lastIndex, matchIndex + options.windowEntries);
  const isOpen = nextIndex <= reach;
  const limit = isOpen ? lastWithin(log, matchIndex + 1, reach, options.windowBytes) : reach;
  if (nextIndex > limit) {
    // An empty append also detects lost messages: the follower rejects it if entries are missing.
    if (cause !== 'entries') effects.push(append(sending, progress, nextIndex, nextIndex - 1));
    return progress;
  }
  const next = draftOfProgress(progress);
  while (next.nextIndex <= limit) {
    const last = lastWithin(log, next.nextIndex, limit, options.appendBytesMax);
    effects.push(append(sending, progress, next.nextIndex, last));
    next.nextIndex = last + 1;
  }
  return next;
}

function append(
  { context, to }: Sending,
  progress: Progress,
  first: Index,
  last: Index,
): RaftEffect {
  const { log, currentTerm: term, commitIndex } = context;
  return withLossNotice(progress, {
    type: 'replicate',
    to,
    term,
    prevIndex: first - 1,
    prevTerm: termAt(log, first - 1) as Term,
    commitIndex,
    round: leaderOf(context).round,
    runs: runsOf(log, first, last),
    first,
    last,
  });
}

/** Starts sending the latest snapshot. Newer snapshots do not restart the transfer (F11, F14). */
function beginTransfer({ context, to, effects }: Sending, progress: Progress): Progress {
  const transfer = { lastIndex: context.log.snapshot.index, offset: 0 };
  effects.push(sendChunk(context, to, transfer));
  return changeProgress(progress, { mode: 'snapshot', isPaused: false, transfer });
}

/**
 * Switches a long-silent follower to the latest snapshot. The follower may never return, and its
 * pinned snapshot would otherwise use the leader's memory or disk forever. If it does return, it
 * needs the latest snapshot anyway (F18).
 */
export function renewTransfers(context: RaftContext, now: Micros): Result {
  const lastIndex = context.log.snapshot.index;
  const effects: RaftEffect[] = [];
  let next = context;
  for (const { 0: to, 1: it } of leaderOf(context).progress) {
    if (it.transfer === null || it.transfer.lastIndex === lastIndex) continue;
    if (!isSilent(context, it, now)) continue;
    next = withProgress(next, to, changeProgress(it, { transfer: { lastIndex, offset: 0 } }));
    effects.push({ type: 'releaseSnapshot', to });
  }
  return [next, effects];
}

export function sendChunk(
  context: RaftContext,
  to: NodeId,
  { lastIndex, offset }: { readonly lastIndex: Index; readonly offset: number },
): RaftEffect {
  const { round } = leaderOf(context);
  return { type: 'sendSnapshot', to, term: context.currentTerm, round, lastIndex, offset };
}

/**
 * Sends a heartbeat during a snapshot transfer. The heartbeat has `prevIndex` 0, so it matches any
 * log. When the heartbeat timer fires, the leader also resends the current chunk in case it was
 * lost.
 */
function heartbeatDuringSnapshot(
  { context, to, cause, effects }: Sending,
  progress: Progress,
): Progress {
  if (cause === 'entries') return progress;
  const { currentTerm: term } = context;
  const { round } = leaderOf(context);
  const heartbeat = { term, prevIndex: 0, prevTerm: 0, commitIndex: 0, round, runs: [] };
  effects.push(
    withLossNotice(progress, { type: 'replicate', to, ...heartbeat, first: 1, last: 0 }),
  );
  const transfer = progress.transfer as NonNullable<Progress['transfer']>;
  if (cause === 'heartbeat') effects.push(sendChunk(context, to, transfer));
  return progress;
}
