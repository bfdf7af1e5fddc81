/**
 * S54: a node does no unnecessary work. It does not set a timer that is already running or has no
 * purpose, and it releases only resources that it holds. The `node` fuzzer also checks whether a
 * step needs XState's interpreter.
 */
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { Memory } from './memory.js';
import { type CheckedStep, progressIn } from './step.js';

/** Before the effect is performed. */
export function checkNeeded(
  step: CheckedStep,
  effect: RaftEffect,
  memory: Memory,
): string | undefined {
  if (isNeeded(step, effect, memory)) return undefined;
  return `S54: after ${step.event.type} nothing calls for ${JSON.stringify(effect)}`;
}

function isNeeded(step: CheckedStep, effect: RaftEffect, { timers }: Memory): boolean {
  const { event, was, is, now } = step;
  switch (effect.type) {
    case 'setTimer': {
      const at = timers[effect.timer];
      if (effect.timer === 'reserve') return at === undefined && isAwaited(step);
      return at === undefined || now + effect.delayMicros < at;
    }
    case 'cancelTimer':
      return timers[effect.timer] !== undefined || effect.timer === 'heartbeat';
    case 'dropChunks':
      if (was.incoming === null) return false;
      // What is committed meanwhile makes the pieces useless only when it reaches their end.
      return event.type !== 'appendEntries' || is.commitIndex >= was.incoming.lastIndex;
    case 'releaseSnapshot':
      // A step that ends the office, or changes the members, may have begun a transfer first.
      return (
        progressIn(was, effect.to)?.transfer != null ||
        step.effects.some((it) => it.type === 'sendSnapshot' && it.to === effect.to)
      );
    case 'apply':
      return effect.first <= effect.last;
    case 'refuse':
      return effect.waiters.length > 0;
    case 'send':
      return effect.to !== is.id;
    case 'discardSnapshot':
      return event.type === 'snapshotTaken' && event.index <= was.log.snapshot.index;
    default:
      return true;
  }
}

/** Entries or a round are kept from the reserve; its timer's own step is judged by S45. */
function isAwaited({ event, was, is }: CheckedStep): boolean {
  const { leader, log } = is;
  if (leader === null || leader.round !== was.leader?.round) return true;
  if (event.type === 'reserveTimer') return true;
  return leader.deferred.some((id) => (progressIn(is, id)?.nextIndex ?? 0) <= log.lastIndex);
}
