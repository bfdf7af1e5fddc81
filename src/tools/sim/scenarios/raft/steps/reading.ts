/**
 * S35: a linearizable read returns an index at least as high as the commit index when it arrived.
 * It waits until an entry of the leader's own term is committed. Without a lease, it also waits for
 * a quorum of voters to answer a later heartbeat round (thesis §6.4). A leader that steps down has
 * no pending reads.
 */
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { LeaderState, RaftContext } from '../../../../../../machines/raft/state.js';
import type { Memory } from './memory.js';
import { answererIn, type CheckedStep, configurationOf, isAgreed, termOf } from './step.js';

/** So many rounds without an answer are remembered. */
export const ROUNDS_MAX = 64;

type Answer = Extract<RaftEffect, { type: 'answerReads' }>;

export function checkReads(step: CheckedStep, effect: Answer, memory: Memory): string | undefined {
  const { was, is } = step;
  const { index, waiters, by } = effect;
  if (waiters.length === 0) return 'S35: a read that nobody has asked for';
  if (index > is.commitIndex) return `S35: a read at ${index}, ${is.commitIndex} is committed`;
  if (!hasCommitted(is))
    return `S35: a read before anything of term ${is.currentTerm} is committed`;
  const startIndex = (is.leader ?? was.leader)?.startIndex ?? 0;
  if (index < startIndex) return `S35: a read at ${index}, its term begins at ${startIndex}`;
  if (by === 'lease' && !is.options.leaseReads) return 'S35: a read by a lease that nobody grants';
  for (const waiter of waiters) {
    const owed = memory.reads.get(waiter);
    if (owed === undefined) return 'S35: a read is answered twice, or was never asked for';
    memory.reads.delete(waiter);
    if (index < owed.commitIndex) {
      return `S35: a read at ${index}, ${owed.commitIndex} was committed when it came`;
    }
    if (by === 'lease') continue;
    // The step may have brought the next configuration.
    const isConfirmed = [was, is].some((it) => confirms(it, owed.round + 1, memory));
    if (!isConfirmed) return `S35: a read, and no quorum has answered a round after ${owed.round}`;
  }
  return undefined;
}

/** Whether a quorum has answered that round, or a later one. */
function confirms(context: RaftContext, round: number, { followers }: Memory): boolean {
  return isAgreed(configurationOf(context), (id) => {
    return id === context.id || (followers.get(id)?.round ?? 0) >= round;
  });
}

function hasCommitted({ log, commitIndex, currentTerm }: RaftContext): boolean {
  return termOf(log, commitIndex) === currentTerm;
}

/**
 * A lease begins when the round was sent that a quorum has answered, and lasts for the shortest
 * time-out by the slowest and the quickest of clocks (thesis §6.4.1). Not when a transfer may have
 * made somebody campaign.
 */
export function checkLease(step: CheckedStep, memory: Memory): string | undefined {
  const { event, now, was, is, effects } = step;
  const { leader, options } = was;
  if (is.leader === null) return undefined;
  if (leader === null) {
    const { startIndex, leaseFrom, rounds } = is.leader;
    // Votes promise no loyalty.
    const from = confirms(is, 1, memory) ? leaseFrom : rounds[0]?.[1];
    if (from !== now || (rounds.length > 0 && leaseFrom !== null)) {
      return `S35: it is elected at ${now}, with a lease from ${leaseFrom} and rounds [${rounds}]`;
    }
    return startIndex === was.log.lastIndex + 1
      ? checkAlone(is)
      : `S35: its term begins at ${startIndex}`;
  }
  // A call to campaign may arrive at any later time.
  if (leader.transferStarted && !is.leader.transferStarted)
    return 'S35: it has leases again after a transfer';
  const begun = is.leader.rounds.at(-1);
  if (begun !== undefined && begun[0] > leader.round && begun[1] !== now) {
    return `S35: round ${begun[0]} begins at ${now}, not at ${begun[1]}`;
  }
  const isLonger = is.leader.leaseFrom !== leader.leaseFrom && !('from' in event);
  // Without an answer: it leads alone, or new members have made a quorum of old answers.
  const oldest = leader.rounds[0]?.[0] ?? leader.round + 1;
  if (isLonger && !confirms(was, oldest, memory) && !confirms(is, oldest, memory)) {
    return `S35: ${event.type} prolongs its lease`;
  }
  if (event.type === 'readsRequested') {
    const { leaseReads, checkQuorum, clockDriftPpm: drift, electionMinMicros } = options;
    const share = (1_000_000 - drift) / (1_000_000 + drift);
    const end = (leader.leaseFrom ?? Number.NEGATIVE_INFINITY) + electionMinMicros * share;
    const holds = leaseReads && checkQuorum && !leader.transferStarted && now < Math.floor(end);
    const mayRead = holds && hasCommitted(was);
    const reads = effects.some((it) => it.type === 'answerReads' && it.by === 'lease');
    return reads === mayRead ? undefined : `S35: a lease until ${end}, and it is ${now}`;
  }
  const isOther = was.log.configurations !== is.log.configurations;
  if (event.type === 'heartbeatTimer' && !isOther) return checkAlone(is);
  if (event.type !== 'appendResult' || isOther) return undefined;
  const kept = is.leader.rounds[0]?.[0];
  let { leaseFrom } = leader;
  for (const { 0: round, 1: at } of leader.rounds) {
    if (confirms(was, round, memory)) leaseFrom = at;
    else if (kept !== undefined && kept <= round) break;
    else return `S35: round ${round} is forgotten, which no quorum has answered`;
  }
  if (was !== is && kept !== undefined && confirms(was, kept, memory)) {
    return `S26: round ${kept} is kept, which a quorum has answered`;
  }
  if (was === is || is.leader.leaseFrom === leaseFrom) return undefined;
  // Whoever needs no other voter confirms the round that it has just begun.
  const isOwn = is.leader.round > leader.round && confirms(is, is.leader.round, memory);
  if (isOwn && is.leader.leaseFrom === now) return undefined;
  return `S35: a lease from ${is.leader.leaseFrom}, the quorum was asked at ${leaseFrom}`;
}

/** Whoever needs no other voter is confirmed by the step that begins a round. */
function checkAlone(is: RaftContext): string | undefined {
  const isAlone = isAgreed(configurationOf(is), (id) => id === is.id);
  if (!isAlone || is.leader?.rounds.length === 0) return undefined;
  return 'S35: it leads nobody else who votes, and waits for answers';
}

/** A round begins with a heartbeat, or for reads when none waits for an earlier one. */
export function checkRound({ event, was, is, effects }: CheckedStep): string | undefined {
  if (was.leader === null || is.leader === null) return undefined;
  const { round } = was.leader;
  const begun = is.leader.round - round;
  const isBeat = event.type === 'heartbeatTimer';
  if (begun === Number(isBeat)) return isBeat ? checkNoted(was.leader, is) : undefined;
  const [first] = is.leader.reads;
  const isNeeded = first ? first.round > round : effects.some((it) => it.type === 'answerReads');
  if (begun === 1 && isNeeded) return checkNoted(was.leader, is);
  return `S35: ${event.type} begins ${begun} rounds`;
}

/** A leader remembers when it began a round, unless too many have no answer: it may be a lease. */
function checkNoted({ rounds }: LeaderState, is: RaftContext): string | undefined {
  if (is.leader?.rounds.at(-1)?.[0] === is.leader?.round) return undefined;
  if (rounds.length >= ROUNDS_MAX || isAgreed(configurationOf(is), (id) => id === is.id)) {
    return undefined;
  }
  return `S35: round ${is.leader?.round} is forgotten at its beginning`;
}

/** After each step of a leader, and when it leaves. */
export function checkOwed(step: CheckedStep, memory: Memory): string | undefined {
  if (memory.reads.size === 0) return undefined;
  const { was, is } = step;
  const { leader } = is;
  if (leader === null) return `S35: ${memory.reads.size} reads are forgotten with the office`;
  if (leader.early.length > 0 && hasCommitted(is)) return 'S35: reads wait for a commit that was';
  const [first] = leader.reads;
  const isNews = answererIn(step) !== undefined || leader.round !== was.leader?.round;
  const isSame = was.log.configurations === is.log.configurations;
  if (isNews && isSame && first !== undefined && confirms(is, first.round, memory)) {
    return `S35: a quorum has answered round ${first.round}, and a read still waits`;
  }
  if (first !== undefined && first.round > leader.round) {
    return `S35: a read waits for round ${first.round}, which nobody was asked for`;
  }
  return undefined;
}
