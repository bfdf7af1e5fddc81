/**
 * Copies of a node's state. They name every field, because V8 takes ten times as long for
 * `{ ...context }` when copies are made of copies, and gives each of them a shape of its own, which
 * slows down all that reads them.
 */
import type { LeaderState, Progress, RaftContext } from './state.js';

/** A copy that nobody else has yet: its fields may be set. */
export type Draft<T> = { -readonly [K in keyof T]: T[K] };

export function draftOf(context: RaftContext): Draft<RaftContext> {
  return {
    id: context.id,
    options: context.options,
    currentTerm: context.currentTerm,
    votedFor: context.votedFor,
    log: context.log,
    commitIndex: context.commitIndex,
    leaderId: context.leaderId,
    contactAt: context.contactAt,
    electionMicros: context.electionMicros,
    electionDeadline: context.electionDeadline,
    electionTimerAt: context.electionTimerAt,
    writtenToken: context.writtenToken,
    unsynced: context.unsynced,
    placed: context.placed,
    termToken: context.termToken,
    slowDisk: context.slowDisk,
    votersSyncMicros: context.votersSyncMicros,
    durableIndex: context.durableIndex,
    voteFloor: context.voteFloor,
    votes: context.votes,
    ballotToken: context.ballotToken,
    leader: context.leader,
    incoming: context.incoming,
    unsyncedSnapshots: context.unsyncedSnapshots,
  };
}

export function draftOfOffice(before: LeaderState): Draft<LeaderState> {
  return {
    progress: before.progress,
    startIndex: before.startIndex,
    round: before.round,
    rounds: before.rounds,
    leaseFrom: before.leaseFrom,
    reads: before.reads,
    early: before.early,
    transfer: before.transfer,
    hasAsked: before.hasAsked,
    change: before.change,
    reserve: before.reserve,
    race: before.race,
    awaited: before.awaited,
  };
}

export function draftOfProgress(progress: Progress): Draft<Progress> {
  return {
    matchIndex: progress.matchIndex,
    matchRound: progress.matchRound,
    loss: progress.loss,
    nextIndex: progress.nextIndex,
    mode: progress.mode,
    isPaused: progress.isPaused,
    heardAt: progress.heardAt,
    round: progress.round,
    transfer: progress.transfer,
  };
}
