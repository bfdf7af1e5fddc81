/** The leader's lifecycle: becoming leader, handling replies, committing, and stepping down. */
import { commitTo } from './append.js';
import { type Configuration, isQuorum, quorumValue } from './configuration.js';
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
import { releaseRetained, trackCatchUp, trimRetained } from './retention.js';
import {
  chain,
  changeContext,
  configurationOf,
  type Draft,
  draftOfProgress,
  joined,
  leaderOf,
  nowOf,
  type Progress,
  type RaftContext,
  type Result,
} from './state.js';
import { beginQuorumSelection, clearDeferred, endQuorumSelection } from './thrifty.js';
import { diskTimeout, shortestTimeout } from './timing.js';
import { advanceTransfer, answerAdmin, failed, reviewTransfer } from './transfer.js';

/**
 * Initializes the leader state and appends the first entry of the term. Committing that entry also
 * commits all entries of earlier terms (Raft §5.4.2, §8).
 *
 * The entry is a no-op, unless the initial configuration is not in the log yet; then it is that
 * configuration. A node that joins later can thus derive the membership at every index from the
 * log, and record it in its snapshots (thesis §4.4; D6).
 */
export function becomeLeader(context: RaftContext, event: RaftEvent): Result {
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
    transferStarted: false,
    change: null,
    deferred: [],
    selection: null,
    avoided: [],
    awaited: null,
    idle: null,
  };
  const dropped: RaftEffect[] = context.incoming === null ? [] : [{ type: 'dropChunks' }];
  const elected = changeContext(context, {
    leader,
    leaderId: context.id,
    votes: [],
    awaitsResult: false,
    incoming: null,
  });
  return chain(
    [elected, dropped],
    (next) => syncProgress(next, now),
    (next) => appendOwn(next, membersNotInLog(next), now),
    (next) => startRound(next, now, 'round'),
    (next) => [next, [heartbeatTimer(next)]],
    (next) => [next, [{ type: 'reportLeadership', isLeader: true, term: next.currentTerm }]],
    // A single-node cluster is its own quorum, so its first round is confirmed immediately.
    confirmRounds,
  );
}

function membersNotInLog({ log }: RaftContext): Configuration | null {
  return configurationIndex(log) === 0 ? effectiveConfiguration(log) : null;
}

function heartbeatTimer({ options }: RaftContext): RaftEffect {
  return { type: 'setTimer', timer: 'heartbeat', delayMicros: options.heartbeatMicros };
}

/** Steps down: cancels timers, releases snapshots and retained entries, and answers requests. */
export function stepDown(context: RaftContext): Result {
  const { reads, early, transfer, change, progress, awaited } = leaderOf(context);
  const effects: RaftEffect[] = [{ type: 'cancelTimer', timer: 'heartbeat' }];
  if (awaited !== null) effects.push({ type: 'cancelTimer', timer: 'reserve' });
  for (const [to, it] of progress) {
    if (it.transfer !== null) effects.push({ type: 'releaseSnapshot', to });
  }
  const next = changeContext(context, { leader: null, leaderId: null, slowVoter: null });
  const waiters = [...reads.flatMap((it) => it.waiters), ...early];
  const { currentTerm: term } = context;
  const error: Refusal = 'notLeader';
  if (waiters.length > 0) {
    effects.push({ type: 'refuse', request: 'read', waiters, error, term, leader: null });
  }
  // A pending transfer succeeds when the leader steps down, even if the node that is elected is not
  // the target.
  if (transfer !== null) effects.push(answerAdmin(transfer.waiter, { ok: true }));
  if (change !== null) {
    const outcome = failed(
      next,
      error,
      'the leader stepped down; the change may still take effect',
    );
    effects.push(answerAdmin(change.waiter, outcome));
  }
  effects.push({ type: 'reportLeadership', isLeader: false, term });
  return joined([next, effects], releaseRetained(next));
}

/** Sends heartbeats, and aborts a leadership transfer or membership change that has timed out. */
export function sendHeartbeats(context: RaftContext, event: EventOf<'heartbeatTimer'>): Result {
  const { now } = event;
  return chain(
    reviewTransfer(context, now),
    (next) => reviewChange(next, now),
    (next) => renewTransfers(next, now),
    (next) => trimRetained(next, event),
    (next) => startRound(beginQuorumSelection(next, now), now, 'heartbeat'),
    (next) => [next, [heartbeatTimer(next)]],
    confirmRounds,
  );
}

/**
 * CheckQuorum: true if no quorum has replied within an election timeout, or if a local write has
 * been pending for that long. The leader then steps down, so that a node that can make progress
 * takes over (thesis §6.2; A13, C9).
 */
export function lacksQuorum(context: RaftContext, now: Micros): boolean {
  const { options, leader, id, unsynced } = context;
  if (!options.checkQuorum || leader === null) return false;
  const oldest = unsynced[0];
  if (oldest !== undefined && oldest.at < now - diskTimeout(context, now)) return true;
  const since = now - shortestTimeout(context, now);
  return !isQuorum(configurationOf(context), (it) => {
    return it === id || (progressOf(leader, it)?.lastReplyAt ?? since) > since;
  });
}

/** Handles a follower's reply to AppendEntries: an acknowledgement, or a rejection with a hint. */
export function countAppendResult(context: RaftContext, event: EventOf<'appendResult'>): Result {
  const { from, now } = event;
  const before = progressOf(leaderOf(context), from);
  if (before === undefined || event.term < context.currentTerm) return [context, []];
  const after = recordReply(before, event);
  const effects: RaftEffect[] = [];
  if (provesLoss(before, event)) {
    effects.push({ type: 'reportLostEntries', node: from, index: before.matchIndex });
    forgetMatch(leaderOf(context), after);
    probeFrom(after, lastIndexOfTermUpTo(context.log, event.conflictIndex, event.conflictTerm) + 1);
  } else if (!mayPredateLoss(before, event)) {
    if (event.isSuccess) advance(context, after, event);
    else retreat(context, after, event);
  }
  trackCatchUp(context, after);
  if (before.transfer !== null && after.transfer === null) {
    effects.push({ type: 'releaseSnapshot', to: from });
  }
  return afterReply([withProgress(context, from, after), effects], from, now);
}

/** Records a reply. Even a rejection shows that the follower is alive, and confirms its round. */
export function recordReply(
  before: Progress,
  { now, round }: EventOf<'appendResult' | 'snapshotResult'>,
): Draft<Progress> {
  const progress = draftOfProgress(before);
  progress.lastReplyAt = now;
  progress.round = Math.max(before.round, round);
  return progress;
}

/** Does the work that a reply can unblock: reads, commits, replication and admin requests. */
export function afterReply(result: Result, from: string, now: Micros): Result {
  return chain(
    result,
    confirmRounds,
    (next) => askNextRound(next, now),
    (next) => advanceCommit(next, now),
    endQuorumSelection,
    (next) => replicateTo(next, from),
    (next) => advanceTransfer(next, from),
    (next) => (leaderOf(next).change === null ? [next, []] : advanceChange(next, now)),
  );
}

/** Handles an acknowledgement. `matchIndex` rises only to the acknowledged index (B5, B6, S27). */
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
    // The follower caught up without the snapshot, or its final snapshot reply was lost.
    if (matchIndex + 1 >= log.firstIndex) probeFrom(progress, matchIndex + 1);
    return;
  }
  // A reply to a message older than the current probe does not end probing.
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

/** Handles a rejection: moves `nextIndex` back to where the logs may match (Raft §5.3). */
function retreat(
  { log }: RaftContext,
  progress: Draft<Progress>,
  event: EventOf<'appendResult'>,
): void {
  const { rejectedIndex, conflictIndex, conflictTerm } = event;
  const { mode, matchIndex, nextIndex } = progress;
  if (mode === 'snapshot' || rejectedIndex <= matchIndex) return;
  // Ignore a reply to an older probe; the current probe is still in flight.
  if (mode === 'probe' && rejectedIndex !== nextIndex - 1) return;
  const agreed = lastIndexOfTermUpTo(log, conflictIndex, conflictTerm);
  probeFrom(progress, Math.min(Math.max(agreed, matchIndex), rejectedIndex - 1) + 1);
}

/** Switches to probing. The next append tests whether the follower has entry `nextIndex - 1`. */
export function probeFrom(progress: Draft<Progress>, nextIndex: number): void {
  progress.mode = 'probe';
  progress.isPaused = false;
  progress.nextIndex = nextIndex;
  progress.transfer = null;
}

/** The leader counts toward a quorum only after its own write is durable (thesis §10.2.1; B12). */
export function countOwnDisk(context: RaftContext, event: EventOf<'persisted'>): Result {
  return chain(advanceCommit(context, event.now), endQuorumSelection);
}

/**
 * Commits the highest entry that a quorum has on disk, if it is from the current term. Entries of
 * earlier terms commit only indirectly, never by counting replicas (Raft §5.4.2, Figure 8).
 */
function advanceCommit(context: RaftContext, now: Micros): Result {
  if (context.commitIndex === context.log.lastIndex) return [context, []];
  const index = quorumIndex(context);
  if (index <= context.commitIndex) return [context, []];
  if (termAt(context.log, index) !== context.currentTerm) return [context, []];
  return chain(
    commitTo(context, index),
    (next) => askEarlyReads(next, now),
    (next) => advanceChange(next, now),
    // A removed leader is about to step down, so send the new commit index to all followers now.
    (next) => (isRemoved(next) ? replicateAll(clearDeferred(next), 'round') : [next, []]),
  );
}

/** The last entry that a quorum has on disk. */
export function quorumIndex(context: RaftContext): number {
  const leader = leaderOf(context);
  return quorumValue(configurationOf(context), (id) => {
    return id === context.id ? context.durableIndex : (progressOf(leader, id)?.matchIndex ?? 0);
  });
}
