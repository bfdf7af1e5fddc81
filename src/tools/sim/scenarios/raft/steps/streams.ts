/**
 * S40: entries that a leader marks as sent were sent in that step. A follower that keeps up gets
 * each entry once and in order. A follower whose log may differ is probed immediately. S27, S34,
 * S35: the leader's knowledge of a follower comes only from that follower's replies.
 */
import type { NodeId } from '../../../../../../machines/raft/configuration.js';
import type { Progress } from '../../../../../../machines/raft/state.js';
import { answererIn, type CheckedStep, progressIn } from './step.js';

export function checkStream(step: CheckedStep, id: NodeId, after: Progress): string | undefined {
  const before = progressIn(step.was, id);
  const wrong = checkKnown(step, id, before, after);
  if (wrong !== undefined || after.mode === 'snapshot') return wrong;
  if (after.mode === 'probe') return checkProbe(step, id, before, after);
  let next = Math.max(before?.nextIndex ?? 0, after.matchIndex + 1);
  for (const it of step.effects) {
    if (it.type !== 'replicate' || it.to !== id) continue;
    if (isKeptBack(step, id, before)) return `S45: ${id} is in reserve, and is sent ${it.first}`;
    if (it.first !== next) return `S40: ${id} is sent ${it.first}, and ${next} comes next`;
    next = it.last + 1;
  }
  if (next === after.nextIndex) return undefined;
  return `S40: ${id} has been sent all before ${next}, not all before ${after.nextIndex}`;
}

/** Answers are judged by themselves (`leading.ts`); whoever is new counts as just heard. */
function checkKnown(
  step: CheckedStep,
  id: NodeId,
  before: Progress | undefined,
  { matchIndex, round, lastReplyAt }: Progress,
): string | undefined {
  let wrong: string | undefined;
  if (matchIndex !== (before?.matchIndex ?? 0)) wrong = 'S27: a match';
  else if (round !== (before?.round ?? 0)) wrong = 'S35: a round';
  else if (lastReplyAt !== (before?.lastReplyAt ?? step.now)) wrong = 'S34: a sign of life';
  if (wrong === undefined || answererIn(step) === id) return undefined;
  return `${wrong} is noted for ${id}, who has not answered`;
}

/** Who stays in reserve hears news only by the reserve's timer, or before a snapshot. */
function isKeptBack({ event, was, is }: CheckedStep, id: NodeId, before?: Progress): boolean {
  const deferred = is.leader?.deferred;
  if (deferred !== was.leader?.deferred || deferred?.includes(id) !== true) return false;
  const { type } = event;
  return before?.mode === 'replicate' && type !== 'reserveTimer' && type !== 'snapshotTaken';
}

function checkProbe(
  { event, effects }: CheckedStep,
  id: NodeId,
  before: Progress | undefined,
  { nextIndex }: Progress,
): string | undefined {
  // A late word of a snapshot moves the place on; the probe that is out stays the only one.
  const isOut = before?.nextIndex === nextIndex || event.type === 'snapshotResult';
  if (before?.mode === 'probe' && isOut) return undefined;
  const isAsked = effects.some((it) => {
    return it.type === 'replicate' && it.to === id && it.first === nextIndex;
  });
  return isAsked ? undefined : `S40: ${id} is to be probed at ${nextIndex}, and is not asked`;
}
