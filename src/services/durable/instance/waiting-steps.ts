/** The order of the steps that wait in an instance, and their names in errors. */
import { sentMicrosOf } from '../../../../actors/durable/messages.js';
import type { PendingStep, RecordHeader } from '../../../../machines/durable/header.js';
import type { Signal } from '../definition.js';
import { type ActorTree, eventTypeOf } from '../xstate/actor-tree.js';
import { isRejection, JOB_UPDATE } from '../xstate/jobs.js';
import type { StoredEvent } from '../xstate/kept-events.js';
import { decodeCall } from '../xstate/pending-calls.js';
import { deadlineOf, dueTimersOf, type TimerSchedule } from '../xstate/timers.js';

export const CREATION = 'its creation';
const MESSAGE: PendingStep = { type: 'message' };

/**
 * The steps that must precede any new event: the pending steps, the due timers and the messages.
 * A message precedes each timer whose deadline is later than its time of sending.
 */
export function waitingStepsOf(
  tree: { readonly timers: readonly TimerSchedule[] } | undefined,
  { pending, hold }: RecordHeader,
  inbox: readonly string[],
  nowMicros: number,
): PendingStep[] {
  const steps = [...pending];
  for (const number of dueTimersOf(tree?.timers ?? [], nowMicros)) {
    const isPending = pending.some((it) => it.type === 'timer' && it.number === number);
    if (!isPending) steps.push({ type: 'timer', number });
  }
  if (inbox.length === 0) return steps;
  const deadlines = new Map(tree?.timers.map((it) => [it.number, deadlineOf(it)]));
  // The steps that have failed keep their places, because `skip()` drops the first step.
  const failed = hold?.type === 'suspended' ? (hold.interrupted ?? 1) : hold ? 1 : 0;
  let at = Math.max(Math.min(failed, pending.length), pending.findLastIndex(isMessage) + 1);
  for (const body of inbox.slice(pending.filter(isMessage).length)) {
    for (let step = steps[at]; step !== undefined; step = steps[++at]) {
      if (step.type === 'timer' && sentMicrosOf(body) < (deadlines.get(step.number) ?? 0)) break;
    }
    steps.splice(at++, 0, MESSAGE);
  }
  return steps;
}

function isMessage({ type }: PendingStep): boolean {
  return type === 'message';
}

/** The event that a timer or a stored call delivers to its own instance, if it delivers one. */
export function eventOfStep(tree: ActorTree, step: PendingStep): StoredEvent | undefined {
  if (step.type === 'message') return undefined;
  if (step.type === 'timer') {
    const timer = tree.timers.find(({ number }) => number === step.number);
    return timer && { ...timer, storedMicros: timer.startMicros ?? Infinity };
  }
  const request = decodeCall(tree, step);
  if (request?.type === 'send') return { target: tree.root, event: request.event };
  if (request?.type !== 'signal') return undefined;
  return { target: tree.actors.get(request.signal.to), event: request.signal.event };
}

/** `body` is the next message of the inbox. */
export function describeStep(tree: ActorTree, step: PendingStep, body = ''): string {
  if (step.type === 'message') return describeMessage(eventTypeOf(body));
  if (step.type === 'timer') {
    const timer = tree.timers.find(({ number }) => number === step.number);
    return timer === undefined ? 'a timer' : `a timer ('${timer.event.type}')`;
  }
  const request = decodeCall(tree, step);
  if (request?.type === 'signal') return describeSignal(tree, request.signal);
  if (request?.type === 'send') return `the event '${request.event.type}'`;
  return tree.actors.size === 0 ? CREATION : 'an event that is not storable';
}

export function describeMessage(type: string): string {
  return `a message ('${type}') from another instance`;
}

export function describeSignal(tree: ActorTree, signal: Signal): string {
  const { event, from, to, isResult } = signal;
  if (event.type !== JOB_UPDATE) {
    return `the event '${event.type}' from ${describeActor(tree, from)}`;
  }
  const what = isRejection(signal) ? 'the error' : isResult ? 'the result' : 'a snapshot';
  return `${what} of ${describeActor(tree, to)}`;
}

export function describeActor(tree: ActorTree, number = -1): string {
  const { id, src } = tree.actors.get(number) ?? {};
  if (id === undefined) return 'an actor';
  const isNamed = typeof src === 'string' && src !== id && !src.startsWith('xstate.');
  return isNamed ? `the actor '${src}' (id '${id}')` : `the actor '${id}'`;
}
