/**
 * An idle group sleeps: the leader sends no heartbeats, and no node has a timer. CockroachDB calls
 * this quiescence, and TiKV hibernation.
 *
 * While a group sleeps, its hosts detect failures instead. A host must send the event `wake` again
 * and again for as long as a member is dead, stalled or unreachable. Only liveness depends on that.
 * Sleep does not extend the leader's lease, and a sleeping follower refuses votes, which is safe at
 * any time.
 */
import type { RaftEffect } from './effects.js';
import { probeLeader } from './failover.js';
import { lacksQuorum } from './leadership.js';
import type { EventOf, Micros, RaftEvent } from './messages.js';
import {
  changeContext,
  changeProgress,
  leaderOf,
  nowOf,
  type RaftContext,
  type Result,
  withLeader,
} from './state.js';
import { armElection, postponeElection } from './timing.js';

/** Whether the leader has no pending work, and every member has its whole log on disk. */
function isIdle({ leader, log, commitIndex, unsynced }: RaftContext): boolean {
  if (leader === null || commitIndex < log.lastIndex || unsynced.length > 0) return false;
  const { reads, transfer, change, awaited, progress } = leader;
  if (reads.length > 0 || transfer !== null || change !== null || awaited !== null) return false;
  return progress.every(([, it]) => it.mode === 'replicate' && it.matchIndex === log.lastIndex);
}

/** Runs at each heartbeat, and records since when the leader has been idle. */
export function trackIdleTime(context: RaftContext, { now }: EventOf<'heartbeatTimer'>): Result {
  const { options, leader, log } = context;
  // Without pre-vote and leader stickiness, a follower that wakes alone would depose the leader.
  if (!(options.sleepMicros > 0 && options.preVote && options.checkQuorum)) return [context, []];
  if (!isIdle(context)) return resetIdleTime(context);
  if (leader?.idle?.lastIndex === log.lastIndex) return [context, []];
  return [withLeader(context, { idle: { since: now, lastIndex: log.lastIndex } }), []];
}

export function resetIdleTime(context: RaftContext): Result {
  return [context.leader?.idle == null ? context : withLeader(context, { idle: null }), []];
}

/**
 * Whether the leader has been idle for long enough. Every member must have answered the latest
 * heartbeat, so a group with a dead or unreachable member stays awake.
 */
export function hasBeenIdle(context: RaftContext, now: Micros): boolean {
  const { leader, log, options } = context;
  if (leader?.idle?.lastIndex !== log.lastIndex) return false;
  if (now < leader.idle.since + options.sleepMicros || !isIdle(context)) return false;
  return leader.progress.every(([, it]) => it.round === leader.round) && !lacksQuorum(context, now);
}

/**
 * Whether a follower may obey `sleep`. The message may be late or duplicated, so it must match the
 * follower's state. A follower that suspects its leader stays awake.
 */
export function isInSync(context: RaftContext, event: EventOf<'sleep'>): boolean {
  const { currentTerm, leaderId, contactAt, commitIndex, log } = context;
  if (event.term !== currentTerm || event.from !== leaderId || contactAt === null) return false;
  return event.lastIndex === log.lastIndex && commitIndex === log.lastIndex;
}

/**
 * Cancels the node's timers. A leader also sends `sleep`. A follower that misses the message times
 * out, and its pre-vote wakes the group.
 */
export function fallAsleep(context: RaftContext): Result {
  const { leader, currentTerm: term, log } = context;
  const effects: RaftEffect[] = [{ type: 'cancelTimer', timer: 'election' }];
  if (leader !== null) {
    effects.push({ type: 'cancelTimer', timer: 'heartbeat' });
    const message = { type: 'sleep', term, lastIndex: log.lastIndex } as const;
    for (const [to] of leader.progress) effects.push({ type: 'send', to, message, after: 'now' });
  }
  return [changeContext(context, { isAsleep: true, electionTimerAt: null }), effects];
}

/** Restarts the node's timers. It runs before the role handles the event that woke the node. */
export function wakeUp(context: RaftContext, event: RaftEvent): Result {
  const awake = changeContext(context, { isAsleep: false });
  const now = nowOf(event) as Micros;
  return context.leader === null ? wakeFollower(awake, event, now) : wakeLeader(awake, now);
}

/**
 * Sends heartbeats at once. CheckQuorum gives the followers a full election timeout to answer. The
 * lease still counts from the last confirmed round, so it has usually expired.
 */
function wakeLeader(context: RaftContext, now: Micros): Result {
  const progress = leaderOf(context).progress.map(([id, it]) => {
    return [id, changeProgress(it, { lastReplyAt: now })] as const;
  });
  const timer: RaftEffect = { type: 'setTimer', timer: 'heartbeat', delayMicros: 1 };
  return [withLeader(context, { progress, idle: null }), [timer]];
}

/**
 * Restarts the election timeout as if a heartbeat had just arrived, and wakes the leader with a
 * probe. The silence that the host has measured counts toward the timeout, but the leader has at
 * least half of the timeout to answer.
 */
function wakeFollower(context: RaftContext, event: RaftEvent, now: Micros): Result {
  const isAboutLeader = event.type === 'wake' && event.node === context.leaderId;
  const halfTimeout = Math.floor(context.options.electionMinMicros / 2);
  const silentMicros = isAboutLeader ? Math.min(event.silentMicros, halfTimeout) : 0;
  // The leader's lease relies on the last real contact, so `contactAt` must not move back.
  const contactAt = Math.max(context.contactAt ?? 0, now - silentMicros);
  const waiting = postponeElection(changeContext(context, { contactAt }), contactAt);
  const [armed, effects] = armElection(waiting, now);
  // A message from an earlier term does not show that the leader is awake.
  const isFromLeader =
    'from' in event && event.from === context.leaderId && event.term >= context.currentTerm;
  return [armed, isFromLeader ? effects : [...effects, probeLeader(context)]];
}
