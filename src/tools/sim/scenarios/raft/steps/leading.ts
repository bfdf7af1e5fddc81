/**
 * Checks a leader against its followers' replies (thesis §3.5, §3.6, §6.2).
 *
 * S27: a follower's match index is what that follower acknowledged, and never decreases. S34: the
 * leader stays leader exactly as long as a quorum of voters replies. S37: it immediately commits
 * exactly what a quorum has stored, up to an entry of its own term.
 */
import type { NodeId } from '../../../../../../machines/raft/configuration.js';
import type { RaftEvent } from '../../../../../../machines/raft/messages.js';
import type { Progress, RaftContext } from '../../../../../../machines/raft/state.js';
import type { Memory } from './memory.js';
import {
  answererIn,
  type CheckedStep,
  configurationOf,
  isAgreed,
  lastAgreeable,
  progressIn,
  shortestSilence,
  termOf,
} from './step.js';

type EventOf<T extends RaftEvent['type']> = Extract<RaftEvent, { type: T }>;

/**
 * An office begins with one entry of its term, which names the members if no entry does yet.
 * Nothing is left of the election, or of another leader's snapshot.
 */
export function checkElected({ was, is, effects }: CheckedStep): string | undefined {
  if (is.votes.length > 0 || is.incoming !== null)
    return 'S28: it leads, and keeps votes or pieces';
  const [first, ...more] = effects.filter((it) => it.type === 'persistOwnEntry');
  const members = was.log.configurations.at(-1)?.[0] === 0 ? configurationOf(was) : null;
  const isRight = first?.configuration === members && more.length === 0;
  return isRight ? undefined : `S17: its term begins with ${JSON.stringify(first)}`;
}

/** The heartbeat's timer has fired: it stays, or it goes. */
export function checkOffice({ now, was, is }: CheckedStep, memory: Memory): string | undefined {
  const { checkQuorum } = was.options;
  const since = now - shortestSilence(was, now);
  const isHeard = (id: NodeId) => id === was.id || (memory.followers.get(id)?.at ?? since) > since;
  const isStuck = (was.unsynced[0]?.at ?? now) < since;
  const mayStay = !checkQuorum || (isAgreed(configurationOf(was), isHeard) && !isStuck);
  const stays = is.leader !== null;
  if (stays === mayStay) return undefined;
  if (stays) {
    const who = [...memory.followers.keys()].filter(isHeard);
    const disk = isStuck ? ', and its disk hangs' : '';
    return `S34: it stays in office, and has heard only [${who}]${disk}`;
  }
  // Who has just left the members goes, too.
  return isGone(is) ? undefined : 'S34: it leaves its office without a reason';
}

function isGone(context: RaftContext): boolean {
  const { voters, outgoing } = configurationOf(context);
  return outgoing.length === 0 && !voters.includes(context.id);
}

/** One follower has answered an append. */
export function checkAnswered(
  { was, is, now }: CheckedStep,
  event: EventOf<'appendResult'> | EventOf<'snapshotResult'>,
): string | undefined {
  const before = progressIn(was, event.from);
  const after = progressIn(is, event.from);
  if (before === undefined || after === undefined) return undefined;
  const told = toldBy(event);
  const matchIndex = Math.max(before.matchIndex, told);
  if (after.matchIndex !== matchIndex) {
    const known = `it has ${before.matchIndex} and says ${told}`;
    return `S27: ${event.from} is taken to have ${after.matchIndex}: ${known}`;
  }
  if (after.lastReplyAt !== now || after.round !== Math.max(before.round, event.round)) {
    return `S34: ${event.from} answered round ${event.round}, and ${after.round} was noted`;
  }
  if (before.mode === 'snapshot') return checkCaughtUp(was, event, before, after);
  return event.type === 'appendResult' ? checkNext(was, event, before, after) : undefined;
}

/** A snapshot is sent until the follower can go on with the log, from just behind what it has. */
function checkCaughtUp(
  { log }: RaftContext,
  event: EventOf<'appendResult'> | EventOf<'snapshotResult'>,
  { transfer }: Progress,
  { mode, matchIndex, nextIndex, transfer: next }: Progress,
): string | undefined {
  const fits = matchIndex + 1 >= log.firstIndex;
  const isOver =
    event.type === 'appendResult'
      ? event.isSuccess && fits
      : event.isDone && matchIndex >= (transfer?.lastIndex ?? 0);
  const isRight = isOver
    ? nextIndex === matchIndex + 1 && mode === (fits ? 'probe' : 'snapshot')
    : next?.lastIndex === transfer?.lastIndex;
  return isRight ? undefined : `S41: ${event.from} has ${matchIndex}: ${mode} from ${nextIndex}`;
}

function toldBy(event: EventOf<'appendResult'> | EventOf<'snapshotResult'>): number {
  if (event.type === 'appendResult') return event.isSuccess ? event.matchIndex : 0;
  return event.isDone ? event.lastIndex : 0;
}

/** Where it goes on: behind what it has answered, or where the logs may agree. */
function checkNext(
  { log }: RaftContext,
  event: EventOf<'appendResult'>,
  before: Progress,
  after: Progress,
): string | undefined {
  const { from, isSuccess, rejectedIndex, conflictIndex, conflictTerm } = event;
  if (isSuccess) {
    if (after.nextIndex < before.nextIndex) return `S40: ${from} agrees, and is sent less`;
    if (before.mode !== 'probe') return undefined;
    // Only the answer to the probe itself says where the logs agree.
    if (event.matchIndex + 1 >= before.nextIndex) {
      return after.mode === 'probe' ? `S40: ${from} agrees, and is probed on` : undefined;
    }
    if (after.mode !== 'replicate') return undefined;
    return `S40: ${from} has ${event.matchIndex}, and its probe at ${before.nextIndex} is over`;
  }
  const isOld =
    rejectedIndex <= before.matchIndex ||
    (before.mode === 'probe' && rejectedIndex !== before.nextIndex - 1);
  const agreed = Math.max(lastAgreeable(log, conflictIndex, conflictTerm), before.matchIndex);
  const next = isOld ? before.nextIndex : Math.max(Math.min(agreed, rejectedIndex - 1) + 1, 1);
  const goesOn = isOld && before.mode === 'replicate';
  const mode = next < log.firstIndex ? 'snapshot' : goesOn ? 'replicate' : 'probe';
  // Who is in reserve waits for its snapshot, too.
  const isRight = after.mode === mode || (goesOn && after.mode === 'replicate');
  if (isRight && (goesOn ? after.nextIndex >= next : after.nextIndex === next)) return undefined;
  const place = `${rejectedIndex}, they may agree at ${conflictIndex} of term ${conflictTerm}`;
  return `S40: ${from} refused behind ${place}: it is sent ${after.nextIndex}, not ${next}`;
}

function isKnown(was: RaftContext, is: RaftContext): boolean {
  const before = was.leader?.progress;
  return (is.leader?.progress ?? []).every((entry, at) => {
    return entry === before?.[at] || entry[1].matchIndex === before?.[at]?.[1].matchIndex;
  });
}

/** Entries of earlier terms are never committed by their own number (thesis §3.6.2, Figure 3.7). */
export function checkCommit(step: CheckedStep): string | undefined {
  const { event, was, is } = step;
  const { type } = event;
  const isNews = type === 'appendResult' || type === 'snapshotResult' || type === 'persisted';
  const hasGrown = is.commitIndex > was.commitIndex;
  if (!isNews) return hasGrown ? `S37: ${event.type} committed ${is.commitIndex}` : undefined;
  if (was === is || (!hasGrown && is.commitIndex === is.log.lastIndex)) return undefined;
  // Nobody has more than before.
  if (!hasGrown && was.durableIndex === is.durableIndex && isKnown(was, is)) return undefined;
  const answerer = answererIn(step);
  const told = type === 'persisted' ? 0 : toldBy(event);
  const has = (id: NodeId): number => {
    if (id === is.id) return is.durableIndex;
    return Math.max(progressIn(was, id)?.matchIndex ?? 0, id === answerer ? told : 0);
  };
  // A commit may have brought the next members, or ended the office: it was by those before.
  const holds = (index: number) => isAgreed(configurationOf(was), (id) => has(id) >= index);
  if (hasGrown && termOf(is.log, is.commitIndex) !== is.currentTerm) {
    return `S37: it committed ${is.commitIndex}, which is not of its own term`;
  }
  if (hasGrown && !holds(is.commitIndex)) {
    return `S37: it committed ${is.commitIndex}, which no quorum has`;
  }
  const isMissed = (index: number) => {
    return index > is.commitIndex && termOf(is.log, index) === is.currentTerm && holds(index);
  };
  let missed = isMissed(is.durableIndex) ? is.durableIndex : undefined;
  for (const { 1: it } of is.leader?.progress ?? [])
    if (isMissed(it.matchIndex)) missed = it.matchIndex;
  if (missed !== undefined) return `S37: a quorum has ${missed}, and it is not committed`;
  return undefined;
}
