/**
 * Linearizable reads that bypass the log (ReadIndex). The leader records its commit index, then
 * confirms that it is still the leader, either with a heartbeat round that starts after the read
 * arrived or with its lease (Raft §8; thesis §6.4).
 */

import { limit } from '../limits.js';
import { quorumValue } from './configuration.js';
import type { RaftEffect } from './effects.js';
import type { EventOf, Micros } from './messages.js';
import { progressOf, ROUNDS_MAX, startRound } from './replication.js';
import {
  chain,
  configurationOf,
  type LeaderState,
  leaderOf,
  type RaftContext,
  type Result,
  withLeader,
} from './state.js';

const MILLION = 1_000_000;

/**
 * The maximum number of reads that wait for the term's first commit. Further reads fail with
 * `busy`.
 */
const EARLY_READS_MAX = limit('raft.earlyReads', 65_536, [1, 4]);

/** The number of rounds in flight from which further rounds are spread out. */
const BUSY_ROUNDS = limit('raft.busyRounds', 24, [1, 2]);

/**
 * Whether an entry of this term is committed. Until then, the leader's commit index may be out of
 * date, so reads must wait (thesis §6.4; H2).
 */
export function isSettled(context: RaftContext): boolean {
  return context.commitIndex >= leaderOf(context).startIndex;
}

export function askReads(context: RaftContext, event: EventOf<'readsRequested'>): Result {
  const { waiters, now } = event;
  const leader = leaderOf(context);
  // A group that serves reads is not idle.
  if (leader.idle !== null) return askReads(withLeader(context, { idle: null }), event);
  if (!isSettled(context)) {
    if (leader.early.length + waiters.length > EARLY_READS_MAX())
      return refuseReads(context, waiters);
    return [withLeader(context, { early: [...leader.early, ...waiters] }), []];
  }
  const index = context.commitIndex;
  if (event.needsRound !== true && holdsLease(context, now)) {
    return [context, [{ type: 'answerReads', index, waiters, by: 'lease' }]];
  }
  // Only a round that starts after the reads arrived can confirm them (H3).
  const reads = [...leader.reads, { round: leader.round + 1, index, waiters }];
  return askNextRound(withLeader(context, { reads }), now);
}

/**
 * Starts a heartbeat round for the reads that have none. Rounds overlap, so a read costs one round
 * trip. Reads that cannot start a round share the one that a later read, reply or heartbeat starts.
 * If a round is lost, any later one replaces it.
 */
export function askNextRound(context: RaftContext, now: Micros): Result {
  const { reads, round, rounds } = leaderOf(context);
  if ((reads.at(-1)?.round ?? round) <= round) return [context, []];
  const hasReadInFlight = reads.some((it) => it.round <= round);
  if (hasReadInFlight && !mayOverlap(rounds, now)) return [context, []];
  return chain(startRound(context, now, 'round'), confirmRounds);
}

/**
 * Under a high load, a read waits for a small share of the oldest round's age. A burst would
 * otherwise use all rounds, and the reads after it would wait for a whole round trip.
 */
function mayOverlap(rounds: LeaderState['rounds'], now: Micros): boolean {
  if (rounds.length >= ROUNDS_MAX()) return false;
  if (rounds.length < BUSY_ROUNDS()) return true;
  const ageAt = (at: number): Micros => now - (rounds.at(at)?.[1] ?? now);
  return ageAt(-1) > ageAt(0) / BUSY_ROUNDS();
}

/** Resumes the reads that were waiting for the term's first commit. */
export function askEarlyReads(context: RaftContext, now: Micros): Result {
  const { early: waiters } = leaderOf(context);
  if (waiters.length === 0) return [context, []];
  const next = withLeader(context, { early: [] });
  return askReads(next, { type: 'readsRequested', waiters, now });
}

function refuseReads(context: RaftContext, waiters: readonly unknown[]): Result {
  const { currentTerm: term, leaderId: leader } = context;
  return [context, [{ type: 'refuse', request: 'read', waiters, error: 'busy', term, leader }]];
}

/** The latest round that a quorum has answered. */
export function confirmedRound(context: RaftContext): number {
  const leader = leaderOf(context);
  return quorumValue(configurationOf(context), (id) => {
    return id === context.id ? leader.round : (progressOf(leader, id)?.round ?? 0);
  });
}

/**
 * Answers reads whose round a quorum has confirmed. Renews the lease from the round's send time.
 */
export function confirmRounds(context: RaftContext): Result {
  const leader = leaderOf(context);
  if (leader.rounds.length === 0 && leader.reads.length === 0) return [context, []];
  const confirmed = confirmedRound(context);
  const effects: RaftEffect[] = [];
  for (const { round, index, waiters } of leader.reads) {
    if (round <= confirmed) effects.push({ type: 'answerReads', index, waiters, by: 'round' });
  }
  const done = leader.rounds.findLast((it) => it[0] <= confirmed);
  if (done === undefined && effects.length === 0) return [context, []];
  const next = withLeader(context, {
    reads: leader.reads.filter(({ round }) => round > confirmed),
    rounds: leader.rounds.filter((it) => it[0] > confirmed),
    leaseFrom: done?.[1] ?? leader.leaseFrom,
  });
  return [next, effects];
}

/**
 * Whether the leader's lease is valid. The lease starts when the leader sends a round. A follower
 * receives that round later, and refuses votes for one election timeout from then on.
 *
 * The lease is shortened to allow both clocks to drift in opposite directions (thesis §6.4.1). A
 * leadership transfer bypasses stickiness, so it disables the lease (E4).
 */
export function holdsLease(context: RaftContext, now: Micros): boolean {
  const end = leaseEnd(context);
  return end !== null && now < end;
}

/** The time on the local clock at which the lease expires, or null if there is no lease. */
export function leaseEnd(context: RaftContext): Micros | null {
  const { options, leader } = context;
  if (leader === null || !options.leaseReads || !options.checkQuorum) return null;
  if (leader.transferStarted || leader.leaseFrom === null) return null;
  const { electionMinMicros, clockDriftPpm } = options;
  const share = (MILLION - clockDriftPpm) / (MILLION + clockDriftPpm);
  return leader.leaseFrom + Math.floor(electionMinMicros * share);
}
