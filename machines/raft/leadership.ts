/** Holding office: taking it, counting what followers answer, keeping it, and leaving it. */
import { commitTo } from './append.js';
import { type Configuration, isQuorum, quorumValue } from './configuration.js';
import { type Draft, draftOfProgress } from './drafts.js';
import type { RaftEffect, Refusal } from './effects.js';
import {
  configurationIndex,
  effectiveConfiguration,
  lastIndexOfTermUpTo,
  termAt,
} from './log-metadata.js';
import { forgetMatch, mayPredateLoss, provesLoss } from './lost-entries.js';
import { advanceChange, appendOwn, isRemoved, reviewChange } from './membership.js';
import type { EventOf, Micros, RaftEvent } from './messages.js';
import { askEarlyReads, askNextRound, confirmRounds } from './reads.js';
import {
  progressOf,
  renewTransfers,
  replicateAll,
  replicateTo,
  startRound,
  syncProgress,
  withProgress,
} from './replication.js';
import { beginRace, dissolveReserve, endRace } from './reserve.js';
import {
  chain,
  changeContext,
  configurationOf,
  joined,
  leaderOf,
  nowOf,
  type Progress,
  type RaftContext,
  type Result,
} from './state.js';
import { shortestTimeout } from './timing.js';
import { advanceTransfer, answerAdmin, failed, reviewTransfer } from './transfer.js';

/**
 * A term begins with an entry of its own, so that what older terms left is committed (Raft §5.4.2,
 * §8): a no-op, or, as long as no log has them, the members of the beginning. Who joins then learns
 * from the log who they were at each index, and its snapshots say so too (thesis §4.4; D6).
 */
export function takeOffice(context: RaftContext, event: RaftEvent): Result {
  const now = nowOf(event) ?? context.electionDeadline;
  const leader = {
    progress: [],
    startIndex: context.log.lastIndex + 1,
    round: 0,
    rounds: [],
    leaseFrom: null,
    reads: [],
    early: [],
    transfer: null,
    hasAsked: false,
    change: null,
    reserve: [],
    race: null,
    awaited: null,
  };
  const dropped: RaftEffect[] = context.incoming === null ? [] : [{ type: 'dropChunks' }];
  const elected = changeContext(context, {
    leader,
    leaderId: context.id,
    votes: [],
    incoming: null,
  });
  return chain(
    [elected, dropped],
    (next) => syncProgress(next, now),
    (next) => appendOwn(next, membersNotInLog(next), now),
    (next) => startRound(next, now, 'round'),
    (next) => [next, [heartbeatTimer(next)]],
    (next) => [next, [{ type: 'tellOffice', isLeader: true, term: next.currentTerm }]],
    // A leader without followers is confirmed by itself.
    confirmRounds,
  );
}

function membersNotInLog({ log }: RaftContext): Configuration | null {
  return configurationIndex(log) === 0 ? effectiveConfiguration(log) : null;
}

function heartbeatTimer({ options }: RaftContext): RaftEffect {
  return { type: 'setTimer', timer: 'heartbeat', delayMicros: options.heartbeatMicros };
}

/** What was promised to somebody is not kept any more; the host is told whom to answer. */
export function resign(context: RaftContext): Result {
  const { reads, early, transfer, change, progress, awaited } = leaderOf(context);
  const effects: RaftEffect[] = [{ type: 'cancelTimer', timer: 'heartbeat' }];
  if (awaited !== null) effects.push({ type: 'cancelTimer', timer: 'reserve' });
  for (const [to, it] of progress) {
    if (it.transfer !== null) effects.push({ type: 'releaseSnapshot', to });
  }
  const next = changeContext(context, { leader: null, leaderId: null });
  const waiters = [...reads.flatMap((it) => it.waiters), ...early];
  const { currentTerm: term } = context;
  const error: Refusal = 'notLeader';
  if (waiters.length > 0) {
    effects.push({ type: 'refuse', request: 'read', waiters, error, term, leader: null });
  }
  // The target, or anybody else, has been elected: that is what was asked for.
  if (transfer !== null) effects.push(answerAdmin(transfer.waiter, { ok: true }));
  if (change !== null) {
    const outcome = failed(next, error, 'it has lost its office: the change may still come true');
    effects.push(answerAdmin(change.waiter, outcome));
  }
  effects.push({ type: 'tellOffice', isLeader: false, term });
  return [next, effects];
}

/** Sends heartbeats, and gives up a transfer or a change of members that takes too long. */
export function beat(context: RaftContext, { now }: EventOf<'heartbeatTimer'>): Result {
  let done = reviewTransfer(context, now);
  done = joined(done, reviewChange(done[0], now));
  done = joined(done, renewTransfers(done[0], now));
  done = joined(done, startRound(beginRace(done[0]), now, 'beat'));
  done = joined(done, [done[0], [heartbeatTimer(context)]]);
  return joined(done, confirmRounds(done[0]));
}

/**
 * A leader that has not heard a quorum for an election time-out, or whose own disk has been stuck
 * for that long, is no use to anybody (thesis §6.2; A13, C9).
 */
export function lacksQuorum(context: RaftContext, now: Micros): boolean {
  const { options, leader, id, unsynced } = context;
  if (!options.checkQuorum || leader === null) return false;
  const since = now - shortestTimeout(context, now);
  const oldest = unsynced[0];
  if (oldest !== undefined && oldest.at < since) return true;
  return !isQuorum(configurationOf(context), (it) => {
    return it === id || (progressOf(leader, it)?.heardAt ?? since) > since;
  });
}

/** A follower answers: it has entries, or says where its log parts from the leader's. */
export function countAppendResult(context: RaftContext, event: EventOf<'appendResult'>): Result {
  const { from, now } = event;
  const before = progressOf(leaderOf(context), from);
  if (before === undefined || event.term < context.currentTerm) return [context, []];
  const after = heardFrom(before, event);
  const effects: RaftEffect[] = [];
  if (provesLoss(before, event)) {
    effects.push({ type: 'reportLostEntries', node: from, index: before.matchIndex });
    forgetMatch(leaderOf(context), after);
    probeFrom(after, lastIndexOfTermUpTo(context.log, event.conflictIndex, event.conflictTerm) + 1);
  } else if (!mayPredateLoss(before, event)) {
    if (event.isSuccess) advance(context, after, event);
    else retreat(context, after, event);
  }
  if (before.transfer !== null && after.transfer === null) {
    effects.push({ type: 'releaseSnapshot', to: from });
  }
  return afterAnswer([withProgress(context, from, after), effects], from, now);
}

/** Any answer shows that the follower is there, and confirms a round. */
export function heardFrom(
  before: Progress,
  { now, round }: EventOf<'appendResult' | 'snapshotResult'>,
): Draft<Progress> {
  const heard = draftOfProgress(before);
  heard.heardAt = now;
  heard.round = Math.max(before.round, round);
  return heard;
}

/** The steps that any answer of a follower may allow. */
export function afterAnswer(result: Result, from: string, now: Micros): Result {
  let done = joined(result, confirmRounds(result[0]));
  done = joined(done, askNextRound(done[0], now));
  done = joined(done, advanceCommit(done[0], now));
  done = joined(done, endRace(done[0]));
  done = joined(done, replicateTo(done[0], from));
  done = joined(done, advanceTransfer(done[0], from));
  return leaderOf(done[0]).change === null ? done : joined(done, advanceChange(done[0], now));
}

/** Moves a follower's match: never beyond what it has verified (B5), and never back (S27, B6). */
function advance(
  context: RaftContext,
  progress: Draft<Progress>,
  event: EventOf<'appendResult'>,
): void {
  const { id, log } = context;
  if (event.matchIndex > log.lastIndex) {
    throw new Error(`'${event.from}' has entry ${event.matchIndex}, which '${id}' never sent`);
  }
  const { mode, nextIndex } = progress;
  raiseMatch(context, progress, event.matchIndex);
  const { matchIndex } = progress;
  if (mode === 'snapshot') {
    // It has caught up by other means, or the transfer's answer was lost.
    if (matchIndex + 1 >= log.firstIndex) probeFrom(progress, matchIndex + 1);
    return;
  }
  // An answer to a message older than the probe says nothing about the probe.
  if (event.matchIndex + 1 < nextIndex) return;
  progress.mode = 'replicate';
  progress.isPaused = false;
}

/** Records that the follower has acknowledged the log up to `index`. */
export function raiseMatch(context: RaftContext, progress: Draft<Progress>, index: number): void {
  if (index <= progress.matchIndex) return;
  progress.matchIndex = index;
  progress.matchRound = leaderOf(context).round;
  progress.nextIndex = Math.max(progress.nextIndex, index + 1);
}

/** Looks where both logs may agree, at least a term further back (Raft §5.3). */
function retreat(
  { log }: RaftContext,
  progress: Draft<Progress>,
  event: EventOf<'appendResult'>,
): void {
  const { rejectedIndex, conflictIndex, conflictTerm } = event;
  const { mode, matchIndex, nextIndex } = progress;
  if (mode === 'snapshot' || rejectedIndex <= matchIndex) return;
  // An answer to an older probe: the newer one is still out.
  if (mode === 'probe' && rejectedIndex !== nextIndex - 1) return;
  const agreed = lastIndexOfTermUpTo(log, conflictIndex, conflictTerm);
  probeFrom(progress, Math.min(Math.max(agreed, matchIndex), rejectedIndex - 1) + 1);
}

/** The follower is asked next whether it has the entry before that one. */
export function probeFrom(progress: Draft<Progress>, nextIndex: number): void {
  progress.mode = 'probe';
  progress.isPaused = false;
  progress.nextIndex = nextIndex;
  progress.transfer = null;
}

/** The own disk counts like a follower's, and only now (thesis §10.2.1; B12). */
export function countOwnDisk(context: RaftContext, event: EventOf<'persisted'>): Result {
  const done = advanceCommit(context, event.now);
  return joined(done, endRace(done[0]));
}

/**
 * An entry is committed when a quorum has it on disk and it is of the leader's own term; those
 * before it are then too, and never by their own number (Raft §5.4.2, Figure 8).
 */
export function advanceCommit(context: RaftContext, now: Micros): Result {
  if (context.commitIndex === context.log.lastIndex) return [context, []];
  const index = quorumIndex(context);
  if (index <= context.commitIndex) return [context, []];
  if (termAt(context.log, index) !== context.currentTerm) return [context, []];
  let done = commitTo(context, index);
  done = joined(done, askEarlyReads(done[0], now));
  done = joined(done, advanceChange(done[0], now));
  // Who stays must know that the leader could go.
  return isRemoved(done[0]) ? joined(done, replicateAll(dissolveReserve(done[0]), 'round')) : done;
}

/** The last entry that a quorum has on disk. */
export function quorumIndex(context: RaftContext): number {
  const leader = leaderOf(context);
  return quorumValue(configurationOf(context), (id) => {
    return id === context.id ? context.durableIndex : (progressOf(leader, id)?.matchIndex ?? 0);
  });
}
