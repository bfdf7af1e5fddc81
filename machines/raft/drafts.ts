/**
 * Fast shallow copies of a node's state. Each field is listed because `{ ...context }` is about ten
 * times slower in V8 when copying a copy. Spreading also gives each copy a new hidden class, which
 * slows down all code that reads it.
 */
import type { LeaderState, Progress, RaftContext } from './state.js';

/** A fresh copy that is not shared yet, so it is safe to mutate. */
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
    deadTerm: context.deadTerm,
    outrankedTerm: context.outrankedTerm,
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

export function draftOfLeader(before: LeaderState): Draft<LeaderState> {
  return {
    progress: before.progress,
    startIndex: before.startIndex,
    round: before.round,
    rounds: before.rounds,
    leaseFrom: before.leaseFrom,
    reads: before.reads,
    early: before.early,
    transfer: before.transfer,
    transferStarted: before.transferStarted,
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
    lastReplyAt: progress.lastReplyAt,
    round: progress.round,
    transfer: progress.transfer,
  };
}
