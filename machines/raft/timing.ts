/**
 * The election time-out, in two parts: a silence of the shortest time-out, and then the random
 * rest, which is drawn only then. So each silence has a time-out of its own (Raft §5.2), drawn
 * uniformly however often heartbeats came before. The deadline moves with every heartbeat, the one
 * timer stays where it is; when it fires too early it is armed for the rest, so that a heartbeat
 * costs no timer. Only a deadline that moves down, from a long time-out that was drawn to a short
 * one that begins anew, takes the timer with it.
 *
 * An election waits for disks, so where a sync takes long the time-outs are longer. What a lease
 * relies on is not (`leaseEnd`): no follower promises it less than the shortest time-out of the
 * options, and the leader does not know who promises more (`isLoyal`).
 */
import { type Draft, draftOf } from './drafts.js';
import type { RaftEffect } from './effects.js';
import type { EventOf, Micros, RaftEvent } from './messages.js';
import {
  changeContext,
  drawTimeout,
  nowOf,
  type RaftContext,
  type Result,
  type SlowDisk,
} from './state.js';

/** Two for the candidate's own vote, two for its voters': each may find a sync under way. */
const SYNCS_PER_ELECTION = 4;
/** However slow a disk is: a time-out is at most twice as long as this. */
const STRETCHED_MICROS_MAX: Micros = 10_000_000;
/** A slow sync longer ago than this says nothing about the disk any more. */
const SLOW_FOR_MICROS: Micros = 60_000_000;

/** The shortest time-out, as disks are now. */
export function shortestTimeout(context: RaftContext, now: Micros): Micros {
  const { options, slowDisk, votersSyncMicros } = context;
  if (slowDisk === null && votersSyncMicros === 0) return options.electionMinMicros;
  const own = slowDisk !== null && now < slowDisk.until ? slowDisk.syncMicros : 0;
  const needed = SYNCS_PER_ELECTION * Math.max(own, votersSyncMicros);
  return Math.max(options.electionMinMicros, Math.min(needed, STRETCHED_MICROS_MAX));
}

/** The own disk, if it is slow enough to matter. */
export function slowDiskOf(
  { options }: RaftContext,
  { now, syncMicros = 0 }: EventOf<'persisted'>,
): SlowDisk | null {
  const isSlow = SYNCS_PER_ELECTION * syncMicros > options.electionMinMicros;
  return isSlow ? { syncMicros, until: now + SLOW_FOR_MICROS } : null;
}

/** The node waits a whole time-out again. */
export function postponeElection(context: RaftContext, now: Micros): RaftContext {
  return postponeIn(draftOf(context), now);
}

export function postponeIn(draft: Draft<RaftContext>, now: Micros): RaftContext {
  draft.electionMicros = null;
  draft.electionDeadline = now + shortestTimeout(draft, now);
  return draft;
}

/** Arms the timer unless it will fire by the deadline anyway. */
export function armElection(context: RaftContext, now: Micros): Result {
  const { electionDeadline, electionTimerAt } = context;
  if (electionTimerAt !== null && electionTimerAt <= electionDeadline) return [context, []];
  const delayMicros = Math.max(1, electionDeadline - now);
  const effect: RaftEffect = { type: 'setTimer', timer: 'election', delayMicros };
  return [changeContext(context, { electionTimerAt: electionDeadline }), [effect]];
}

/** Entering the follower's state. One that resigned from office waits a whole time-out. */
export function follow(context: RaftContext, event: RaftEvent): Result {
  const now = nowOf(event);
  if (now === undefined) {
    const { electionDeadline, electionMicros } = context;
    return armElection(context, electionDeadline - (electionMicros ?? 0));
  }
  const isOverdue = context.electionDeadline <= now;
  return armElection(isOverdue ? postponeElection(context, now) : context, now);
}

/** The timer has fired, and there is no campaign yet. */
export function rearmElection(
  context: RaftContext,
  { now, draw }: EventOf<'electionTimer'>,
): Result {
  const { options, electionMicros, electionDeadline } = context;
  const fired = changeContext(context, { electionTimerAt: null });
  if (electionDeadline > now) return armElection(fired, now);
  // A node that may not campaign keeps waiting: it may be made a voter at any time.
  if (electionMicros !== null) return armElection(postponeElection(fired, now), now);
  const shortest = shortestTimeout(context, now);
  const share = shortest / options.electionMinMicros;
  const drawn = Math.round(share * drawTimeout(options, draw));
  const deadline = electionDeadline - shortest + drawn;
  return armElection(
    changeContext(fired, { electionMicros: drawn, electionDeadline: deadline }),
    now,
  );
}

/** A leader needs no election timer; it is armed again when it resigns. */
export function dropElectionTimer(context: RaftContext): Result {
  return [changeContext(context, { electionTimerAt: null }), []];
}

/** The next time-out is drawn anew, or votes would split again (Raft §5.2). */
export function redraw(context: RaftContext): Result {
  return [changeContext(context, { electionMicros: null, electionTimerAt: null }), []];
}
