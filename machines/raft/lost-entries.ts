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
 */

import type { RaftEffect } from './effects.js';
import type { EventOf } from './messages.js';
import type { Draft } from './state.js';
import {
  changeContext,
  type LeaderState,
  type LogEnd,
  type Progress,
  type RaftContext,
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
