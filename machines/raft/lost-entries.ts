/**
 * Recovery of a follower that has lost entries it acknowledged, for example because its data
 * directory was restored from an old copy. Raft assumes that this never happens, so a leader
 * normally never lowers a `matchIndex`, and such a follower would reject every message forever.
 *
 * The leader detects the loss, replicates the entries again, and tells the follower how far its log
 * has to reach. Until it does, the follower votes as if it still had the entries. Otherwise it
 * could help to elect a node that lacks entries which were committed with its acknowledgement.
 *
 * This limits the damage, but does not make old copies safe. Only the leader that received the
 * acknowledgements has the evidence, and the follower votes by its short log until that leader
 * reaches it, after every restart.
 */
import type { Draft } from './drafts.js';
import type { RaftEffect } from './effects.js';
import type { EventOf } from './messages.js';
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
 * The follower's old acknowledgements no longer count toward a commit. It may also have helped to
 * commit entries of earlier terms; all of those precede the first entry of this term.
 */
export function forgetMatch(leader: LeaderState, progress: Draft<Progress>): void {
  const index = Math.max(progress.matchIndex, leader.startIndex, progress.loss?.index ?? 0);
  progress.loss = { index, round: leader.round };
  progress.matchIndex = 0;
  progress.matchRound = leader.round;
}

/** Every append repeats the notice until the follower has the entries again. */
export function withLossNotice({ loss, matchIndex }: Progress, append: Replicate): Replicate {
  return loss === null || matchIndex >= loss.index ? append : { ...append, lostIndex: loss.index };
}

/**
 * The follower takes note of the notice. The floor is an entry of the leader's term, which no
 * candidate of that term has, so it also replaces a vote that the follower has forgotten.
 */
export function withVoteFloor(context: RaftContext, event: EventOf<'appendEntries'>): RaftContext {
  if (event.lostIndex === undefined) return context;
  const voteFloor = { lastTerm: event.term, lastIndex: event.lostIndex };
  return meetsVoteFloor(context, voteFloor) ? changeContext(context, { voteFloor }) : context;
}

/** Whether a log is at least as up to date (Raft §5.4.1) as the one that this node has lost. */
export function meetsVoteFloor({ voteFloor }: RaftContext, log: LogEnd): boolean {
  if (voteFloor === null || log.lastTerm > voteFloor.lastTerm) return true;
  return log.lastTerm === voteFloor.lastTerm && log.lastIndex >= voteFloor.lastIndex;
}
