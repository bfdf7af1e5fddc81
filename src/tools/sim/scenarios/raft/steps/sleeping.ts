/**
 * S56: a node falls asleep only when its group is idle, and then has no timers. A request, a
 * suspected failure or a peer's message wakes it.
 *
 * A node wakes before it handles an event, and falls asleep afterwards. This file checks those
 * parts of a step and removes them, so that the other checkers see only a node that is awake.
 */
import type { RaftEffect } from '../../../../../../machines/raft/effects.js';
import type { RaftContext } from '../../../../../../machines/raft/state.js';
import type { Memory } from './memory.js';
import { isSameData } from './same-data.js';
import { type CheckedStep, shortestSilence } from './step.js';

/** The events that a node handles in its sleep. */
const QUIET = new Set(['persisted', 'snapshotTaken', 'statusRequested', 'sleep']);

/** Whether a sleeping node wakes when it must, and only then. */
export function checkWaking({ event, was, is }: CheckedStep): string | undefined {
  if (!was.isAsleep) return undefined;
  const isAck = event.type === 'appendResult' && event.isSuccess && event.term <= was.currentTerm;
  if (is.isAsleep === (isAck || QUIET.has(event.type))) return undefined;
  return `S56: after ${event.type} it is ${is.isAsleep ? 'still asleep' : 'awake'}`;
}

/** A step without its waking or falling asleep, and the effects of the part that was removed. */
type Split = readonly [step: CheckedStep, removed: readonly RaftEffect[]];

/** Removes the waking from a step, and records it in `memory`. */
export function afterWaking(step: CheckedStep, memory: Memory): Split {
  const { event, now, was, is } = step;
  if (!was.isAsleep || is.isAsleep) return [step, []];
  let count = step.effects[0]?.type === 'setTimer' ? 1 : 0;
  let awake: RaftContext = { ...was, isAsleep: false };
  if (was.leader === null) {
    const timeout = shortestSilence(was, now);
    const silent = event.type === 'wake' && event.node === was.leaderId ? event.silentMicros : 0;
    const contactAt = Math.max(memory.heardAt, now - Math.min(silent, Math.floor(timeout / 2)));
    memory.heardAt = contactAt;
    memory.waitsFrom(contactAt);
    const at = contactAt + shortestSilence(was, contactAt);
    awake = {
      ...awake,
      contactAt,
      electionMicros: null,
      electionDeadline: at,
      electionTimerAt: at,
    };
    // The follower also sends a probe to its leader.
    if (!('from' in event) || event.from !== was.leaderId) count++;
  } else {
    for (const heard of memory.followers.values()) heard.at = now;
    const progress = was.leader.progress.map(([id, it]) => {
      return [id, { ...it, lastReplyAt: now }] as const;
    });
    const leader = { ...was.leader, progress, idle: null };
    awake = { ...awake, leader: isSameData(leader, is.leader) ? is.leader : leader };
  }
  const rest = { was: isSameData(awake, is) ? is : awake, effects: step.effects.slice(count) };
  return [{ ...step, ...rest }, step.effects.slice(0, count)];
}

/** Removes the falling asleep from a step. */
export function beforeSleeping(step: CheckedStep): Split {
  const { was, is, effects } = step;
  if (was.isAsleep || !is.isAsleep) return [step, []];
  const at = effects.findIndex((it) => it.type === 'cancelTimer' && it.timer === 'election');
  const awake = { ...is, isAsleep: false, electionTimerAt: was.electionTimerAt };
  return [{ ...step, is: awake, effects: effects.slice(0, at) }, effects.slice(at)];
}

/** Checks a node that is asleep after the step. */
export function checkAsleep(step: CheckedStep, memory: Memory): string | undefined {
  const { event, was, is } = step;
  const { leader, log } = is;
  if (Object.values(memory.timers).some((at) => at !== undefined)) {
    return `S56: it sleeps with the timers ${JSON.stringify(memory.timers)}`;
  }
  if (is.commitIndex < log.lastIndex) return 'S56: it sleeps with uncommitted entries';
  if (leader === null) {
    const isTold = event.type === 'sleep' && event.from === is.leaderId;
    if (was.isAsleep || (isTold && event.term === is.currentTerm)) return undefined;
    return `S56: ${event.type} made a follower sleep`;
  }
  if (memory.reads.size > 0 || memory.requests.size > 0) return 'S56: it sleeps with open requests';
  const behind = leader.progress.find(([, it]) => it.matchIndex < log.lastIndex);
  return behind && `S56: it sleeps while ${behind[0]} lacks entries`;
}
