/**
 * Recovery of a follower that has lost entries it acknowledged, for example because its data
 * directory was restored from an old copy. Raft assumes that this never happens. A leader normally
 * never lowers a `matchIndex`, so such a follower would reject every message forever.
 *
 * The leader detects the loss, replicates the entries again, and sends the follower the index that
 * it must recover (`lostIndex`). Until its log reaches that index, the follower votes as if it
 * still had the entries. Otherwise it could help to elect a node that lacks committed entries.
 *
 * This limits the damage, but does not make it safe to restore an old copy. Only the leader that
 * received the acknowledgements can detect the loss. After every restart, the follower also votes
 * based on its shortened log until that leader contacts it.
 *
 * A node that is known to be at risk, because its server has moved, is safe: it starts with an
 * unknown vote floor. It then grants no vote and accepts no entry until its host has surveyed all
 * other voters, and from then on it acts as if it had the most recent log and term among them.
 */

import { type NodeId, votersOf } from './configuration.js';
import type { RaftEffect, RaftStatus } from './effects.js';
import { termAt } from './log-metadata.js';
import type { EventOf } from './messages.js';
import { saveHardState } from './persistence.js';
import {
  changeContext,
  type Draft,
  type LeaderState,
  type LogEnd,
  type Progress,
  type RaftContext,
  type Result,
  UNKNOWN_FLOOR,
} from './state.js';

type Replicate = Extract<RaftEffect, { type: 'replicate' }>;

/**
 * Whether a rejection shows that the follower lacks an entry it has acknowledged. A delayed or
 * reordered rejection looks the same, so the rejected message must belong to a round that started
 * after the leader received the acknowledgement.
 */
export function provesLoss(progress: Progress, event: EventOf<'appendResult'>): boolean {
  if (event.isSuccess || event.round <= progress.matchRound) return false;
  return event.rejectedIndex <= progress.matchIndex || event.conflictIndex < progress.matchIndex;
}

/** Whether the follower may have sent this answer before it lost its entries. */
export function mayPredateLoss({ loss }: Progress, { round }: { readonly round: number }): boolean {
  return loss !== null && round <= loss.round;
}

/**
 * Resets the follower's `matchIndex`, so that its old acknowledgements no longer count toward a
 * commit, and records the index that it must recover. That index is at least the first entry of
 * this term, because the follower may also have helped to commit entries of earlier terms.
 */
export function forgetMatch(leader: LeaderState, progress: Draft<Progress>): void {
  const index = Math.max(progress.matchIndex, leader.startIndex, progress.loss?.index ?? 0);
  progress.loss = { index, round: leader.round };
  progress.matchIndex = 0;
  progress.matchRound = leader.round;
}

/** Adds `lostIndex` to every append until the follower has the lost entries again. */
export function withLossNotice({ loss, matchIndex }: Progress, append: Replicate): Replicate {
  return loss === null || matchIndex >= loss.index ? append : { ...append, lostIndex: loss.index };
}

/**
 * Records the leader's `lostIndex` as the follower's vote floor. The floor is an entry of the
 * leader's term, and no candidate in that term has such an entry. The follower therefore cannot
 * vote a second time in that term, even if it has lost the record of its first vote.
 */
export function withVoteFloor(context: RaftContext, event: EventOf<'appendEntries'>): RaftContext {
  if (event.lostIndex === undefined) return context;
  const voteFloor = { lastTerm: event.term, lastIndex: event.lostIndex };
  return meetsVoteFloor(context, voteFloor) ? changeContext(context, { voteFloor }) : context;
}

/** Whether `log` is at least as up to date (Raft §5.4.1) as the log that this node has lost. */
export function meetsVoteFloor({ voteFloor }: RaftContext, log: LogEnd): boolean {
  if (voteFloor === null || log.lastTerm > voteFloor.lastTerm) return true;
  return log.lastTerm === voteFloor.lastTerm && log.lastIndex >= voteFloor.lastIndex;
}

/** Whether the node waits for `votersSurveyed`, and so must not acknowledge anything. */
export function awaitsSurvey({ voteFloor }: RaftContext): boolean {
  return voteFloor?.lastTerm === UNKNOWN_FLOOR.lastTerm;
}

/** Whether the node's disk may lack a vote or an entry that the group relies on. */
export function isOutdated(context: RaftContext): boolean {
  const { log, durableIndex, voteFloor, termToken } = context;
  const durable = { lastTerm: termAt(log, durableIndex) ?? 0, lastIndex: durableIndex };
  return voteFloor !== null && (termToken !== null || !meetsVoteFloor(context, durable));
}

/** The highest term and the most up-to-date log among a group's voters. */
export interface Survey extends LogEnd {
  readonly term: number;
}

/**
 * Combines the statuses of a group's nodes, or returns the voters whose status is missing. A
 * majority would not be enough: any other voter may hold a vote or an acknowledgement from the
 * original disk, and complete its quorum later. `voters` applies if no node has a configuration.
 *
 * The `copied` nodes are those of the moved server. They need not answer, because the copy knows
 * nothing of the original's later votes. A corrupt one would otherwise block its own replacement.
 */
export function surveyOf(
  statuses: readonly RaftStatus[],
  voters: readonly NodeId[],
  copied: readonly NodeId[] = [],
): Survey | { readonly missing: readonly NodeId[] } {
  const [best] = statuses.toSorted((a, b) => b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex);
  const configured = best === undefined ? [] : votersOf(best.configuration);
  const needed = (configured.length > 0 ? configured : voters).filter((it) => !copied.includes(it));
  const missing = needed.filter((node) => !statuses.some(({ id }) => id === node));
  if (best === undefined || missing.length > 0) return { missing };
  const term = Math.max(...statuses.map((it) => it.currentTerm));
  return { term, lastTerm: best.lastTerm, lastIndex: best.lastIndex };
}

/**
 * Sets the vote floor, and moves to the surveyed term. The original disk may have voted in that
 * term, so the node records a vote for itself, which no election counts.
 */
export function adoptSurvey(context: RaftContext, event: EventOf<'votersSurveyed'>): Result {
  if (!awaitsSurvey(context)) return [context, []];
  const { term, lastTerm, lastIndex } = event;
  const currentTerm = Math.max(term, context.currentTerm);
  const hasVoted = currentTerm === context.currentTerm && context.votedFor !== null;
  const votedFor = hasVoted ? context.votedFor : context.id;
  const next = changeContext(context, {
    currentTerm,
    votedFor,
    voteFloor: { lastTerm, lastIndex },
  });
  return saveHardState(context, [next, []]);
}
