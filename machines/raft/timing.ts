/**
 * The election timeout. A node first waits for the minimum timeout, and only then samples the
 * random remainder. Each loss of contact thus gets a fresh, uniformly distributed timeout (Raft
 * §5.2), and heartbeats need no random numbers. With `staggeredElections`, the first timeout after
 * the loss of a leader is not random: each follower has its own slot in the range.
 *
 * A heartbeat moves the deadline but does not touch the timer. If the timer fires early, it is set
 * again for the remaining time. It is replaced only when the deadline moves earlier.
 *
 * Noticing a dead leader needs no disk, so followers and pre-candidates always use the configured
 * timeout, and so do leases. An election waits for disk syncs, so a slow disk lengthens the timeout
 * of a node that has voted. It also lengthens the leader's waits for its quorum and for a transfer.
 */
import { votersOf } from './configuration.js';
import type { RaftEffect } from './effects.js';
import type { EventOf, Micros, RaftEvent } from './messages.js';
import {
  changeContext,
  configurationOf,
  type Draft,
  draftOf,
  nowOf,
  type RaftContext,
  type Result,
  randomTimeout,
  type SlowDisk,
} from './state.js';

/**
 * An election waits for two votes in sequence: the candidate's and a voter's. Each vote can wait
 * for two syncs: the sync that is already in flight, and the sync that writes the vote.
 */
const SYNCS_PER_ELECTION = 4;
/** The cap on the minimum election timeout, however slow the disk is. */
const STRETCHED_MICROS_MAX: Micros = 10_000_000;
/** A slow sync lengthens elections for the duration of one such election, plus this long. */
const SLOW_MARGIN_MICROS: Micros = 1_000_000;

/**
 * The minimum election timeout. On a leader, and on a node that has voted, it is longer while the
 * local disk or a voter's disk has recently been slow.
 */
export function shortestTimeout(context: RaftContext, now: Micros): Micros {
  const { options, slowDisk, slowVoter, leader, awaitsResult } = context;
  if (leader === null && !awaitsResult) return options.electionMinMicros;
  return stretched(context, Math.max(recentSync(slowDisk, now), recentSync(slowVoter, now)));
}

/**
 * How long a leader waits for its own write or for a transfer. The local disk's latest latency
 * counts whatever its age, because an idle disk is not measured again until that wait is over.
 */
export function diskTimeout(context: RaftContext, now: Micros): Micros {
  const { slowDisk, slowVoter } = context;
  return stretched(context, Math.max(slowDisk?.syncMicros ?? 0, recentSync(slowVoter, now)));
}

function stretched({ options }: RaftContext, syncMicros: Micros): Micros {
  const needed = Math.min(SYNCS_PER_ELECTION * syncMicros, STRETCHED_MICROS_MAX);
  return Math.max(options.electionMinMicros, needed);
}

/** The disk's sync latency, or 0 if the disk is fast or the measurement has expired. */
export function recentSync(disk: SlowDisk | null, now: Micros): Micros {
  return disk !== null && now < disk.until ? disk.syncMicros : 0;
}

/** Returns the event's sync latency if it is high enough to lengthen timeouts, otherwise null. */
export function slowDiskOf(
  context: RaftContext,
  { now, syncMicros = 0 }: EventOf<'persisted' | 'preVoteResult' | 'voteResult'>,
): SlowDisk | null {
  const timeout = stretched(context, syncMicros);
  if (timeout === context.options.electionMinMicros) return null;
  return { syncMicros, until: now + timeout + SLOW_MARGIN_MICROS };
}

/** Restarts the election timeout after a vote. The node then waits as long as an election takes. */
export function awaitResult(context: RaftContext, now: Micros): Result {
  return armElection(postponeElection(changeContext(context, { awaitsResult: true }), now), now);
}

/** Restarts the election timeout from `now`. */
export function postponeElection(context: RaftContext, now: Micros): RaftContext {
  return postponeIn(draftOf(context), now);
}

export function postponeIn(draft: Draft<RaftContext>, now: Micros): RaftContext {
  draft.electionMicros = null;
  draft.electionDeadline = now + shortestTimeout(draft, now);
  return draft;
}

/** Sets the election timer, unless it is already set to fire by the deadline. */
export function armElection(context: RaftContext, now: Micros): Result {
  const { electionDeadline, electionTimerAt } = context;
  if (electionTimerAt !== null && electionTimerAt <= electionDeadline) return [context, []];
  const delayMicros = Math.max(1, electionDeadline - now);
  const effect: RaftEffect = { type: 'setTimer', timer: 'election', delayMicros };
  return [changeContext(context, { electionTimerAt: electionDeadline }), [effect]];
}

/**
 * The entry action of the follower state. Restarts the election timeout if it has expired, as it
 * has on a former leader.
 */
export function follow(context: RaftContext, event: RaftEvent): Result {
  const now = nowOf(event);
  if (now === undefined) {
    const { electionDeadline, electionMicros } = context;
    return armElection(context, electionDeadline - (electionMicros ?? 0));
  }
  const isOverdue = context.electionDeadline <= now;
  return armElection(isOverdue ? postponeElection(context, now) : context, now);
}

/** Handles an election timer that does not start an election, and sets the timer again. */
export function rearmElection(
  context: RaftContext,
  { now, draw }: EventOf<'electionTimer'>,
): Result {
  const { options, electionMicros, electionDeadline } = context;
  const fired = changeContext(context, { electionTimerAt: null });
  if (electionDeadline > now) return armElection(fired, now);
  // The node cannot campaign now, but keeps its timer because it may become a voter later.
  if (electionMicros !== null) return armElection(postponeElection(fired, now), now);
  const shortest = shortestTimeout(context, now);
  const share = shortest / options.electionMinMicros;
  const timeout = Math.round(share * chooseTimeout(context, draw));
  const deadline = electionDeadline - shortest + timeout;
  return armElection(
    changeContext(fired, { electionMicros: timeout, electionDeadline: deadline }),
    now,
  );
}

/**
 * Called when a write has become durable. If the election timer is overdue, the thread was blocked
 * on its disk and has read no messages. A shared disk has blocked the leader too, so the follower
 * keeps trusting it for one more heartbeat. Refusing votes for longer is always safe.
 */
export function extendAfterBlock(draft: Draft<RaftContext>, now: Micros): void {
  const { options, contactAt, electionTimerAt, leaderId } = draft;
  if (leaderId === null || contactAt === null || electionTimerAt === null) return;
  const until = now + options.heartbeatMicros;
  if (now < electionTimerAt + options.heartbeatMicros / 2 || until <= draft.electionDeadline)
    return;
  draft.contactAt = Math.max(contactAt, until - options.electionMinMicros);
  draft.electionDeadline = until;
}

/**
 * The order in which the followers campaign when their leader fails: the order of the voters,
 * starting after the leader. `rank` is this node's position, from 0 to `count - 1`.
 */
export function successionRank(context: RaftContext): { rank: number; count: number } {
  const voters = votersOf(configurationOf(context));
  const leaderAt = voters.indexOf(context.leaderId ?? '');
  const line = [...voters.slice(leaderAt + 1), ...voters.slice(0, Math.max(0, leaderAt))];
  return { rank: Math.max(0, line.indexOf(context.id)), count: Math.max(1, line.length) };
}

/**
 * Chooses a timeout within the configured range. The followers of a known leader divide the range
 * into equal slots, so they do not split the vote. Each times out a quarter of the way into its
 * slot. By then the other followers, whose last heartbeat may be slightly newer, grant votes.
 */
export function chooseTimeout(context: RaftContext, draw: number): Micros {
  const { options, leaderId } = context;
  if (!options.staggeredElections || leaderId === null) return randomTimeout(options, draw);
  const { rank, count } = successionRank(context);
  const slotMicros = (options.electionMaxMicros - options.electionMinMicros) / count;
  return options.electionMinMicros + Math.floor((rank + 1 / 4) * slotMicros);
}

/** A leader needs no election timer. The timer is set again when the leader steps down. */
export function dropElectionTimer(context: RaftContext): Result {
  return [changeContext(context, { electionTimerAt: null }), []];
}

/** Discards the sampled timeout. Reusing it could split the vote again (Raft §5.2). */
export function resetElectionTimeout(context: RaftContext): Result {
  return [changeContext(context, { electionMicros: null, electionTimerAt: null }), []];
}
