/** Lists the steps that the user can take next. */
import {
  type AnyActorRef,
  type AnyEventObject,
  type AnyTransitionDefinition,
  isMachineSnapshot,
} from 'xstate';
import { durationText } from '../../../runtime/chart-model/labels.js';
import type { PlayedActor, Run, Step, Timer } from './run.js';
import { samplePayload } from './samples.js';
import { fieldsAfter, type Outcome } from './stub-actor.js';
import { arrowText } from './transitions.js';
import { valueText } from './value-text.js';

export interface Offer {
  /** Stays the same while the offer is available. */
  readonly key: string;
  readonly label: string;
  /** The actor that gets the event, and its active transitions for that event. */
  readonly receiver: AnyActorRef;
  readonly candidates: readonly AnyTransitionDefinition[];
  /** The suggested payload. It is undefined if the step takes none. */
  readonly sample?: unknown;
  step(payload: unknown): Step;
  event(payload: unknown): AnyEventObject;
}

/** The events that XState itself sends. */
const AUTOMATIC = /^xstate\.(after|done|error|snapshot)\./;
/** For each outcome: the start of the parent's event type, and the field that has the value. */
const OUTCOME_EVENTS = {
  resolve: ['xstate.done.actor', 'output'],
  reject: ['xstate.error.actor', 'error'],
  emit: ['xstate.snapshot', 'snapshot'],
} as const;

/** The events that the active states of a machine handle. */
export function eventOffers({ ref, address }: PlayedActor): Offer[] {
  const types = new Set(activeTransitions(ref).map((it) => it.eventType));
  return [...types]
    .filter((type) => !AUTOMATIC.test(type))
    .map((type) => {
      const { fields, ...handling } = handlingOf(ref, type);
      const event = (payload: unknown): AnyEventObject => {
        if (typeof payload === 'object' && !Array.isArray(payload)) return { type, ...payload };
        throw new Error('the payload must be an object, such as {"amount": 5}');
      };
      return {
        ...handling,
        key: `send ${address} ${type}`,
        label: type,
        sample: type.endsWith('*') ? { type: `${type.slice(0, -1)}other`, ...fields } : fields,
        step: (payload) => ({ type: 'send', actor: address, event: event(payload) }),
        event,
      };
    });
}

/** The outcomes of all stubs, followed by all delays in the order in which they are due. */
export function pendingOffers(run: Run): Offer[] {
  const { actors, timers } = run;
  const placeOf = (ref: unknown): string => {
    const owner = actors.find((it) => it.ref === ref);
    return owner?.address ? ` in ${owner.name}` : '';
  };
  return [
    ...actors.flatMap((it) => outcomeOffers(it, placeOf(it.ref._parent))),
    ...timers.toSorted((a, b) => a.due - b.due).map((it) => timerOffer(it, placeOf(it.source))),
  ];
}

function outcomeOffers({ ref, address, name, outcomes = {} }: PlayedActor, place: string): Offer[] {
  return (Object.entries(outcomes) as [Outcome, string][]).map(([outcome, verb]) => {
    const [prefix, field] = OUTCOME_EVENTS[outcome];
    const type = `${prefix}.${ref.id}`;
    const { fields, ...handling } = handlingOf(ref._parent as AnyActorRef, type);
    const samples = {
      resolve: fields[field] ?? null,
      reject: { ...Object(fields[field]), message: 'failed' },
      emit: Object(fields[field]).context ?? null,
    };
    return {
      ...handling,
      key: `${outcome} ${address}`,
      label: `${verb} ${name}${place}`,
      sample: samples[outcome],
      step: (value) => ({ type: outcome, actor: address, value }),
      event: (value) => {
        const snapshot = { ...ref.getSnapshot(), ...fieldsAfter(outcome, value) };
        return { type, actorId: ref.id, [field]: outcome === 'emit' ? snapshot : snapshot[field] };
      },
    };
  });
}

function timerOffer({ key, target, event, delay }: Timer, place: string): Offer {
  const { receiver, candidates } = handlingOf(target, event.type);
  const name = /^xstate\.after\.([^.]+)/.exec(event.type)?.[1];
  const length = Number.isNaN(delay) ? (name ?? 'a delay') : durationText(delay);
  return {
    receiver,
    candidates,
    key: `fire ${key}`,
    label: `${name === undefined ? `${event.type} ` : ''}after ${length}${place}`,
    step: () => ({ type: 'fire', timer: key }),
    event: () => event,
  };
}

function handlingOf(
  receiver: AnyActorRef,
  type: string,
): Pick<Offer, 'receiver' | 'candidates'> & { fields: Record<string, unknown> } {
  const candidates = activeTransitions(receiver).filter((it) => it.eventType === type);
  const fields = samplePayload(candidates, Object(receiver.getSnapshot().context));
  return { receiver, candidates, fields };
}

function activeTransitions(ref: AnyActorRef): AnyTransitionDefinition[] {
  const snapshot = ref.getSnapshot();
  if (!isMachineSnapshot(snapshot) || snapshot.status !== 'active') return [];
  const nodes = snapshot._nodes.toSorted((a, b) => a.order - b.order);
  return nodes.flatMap((node) => [...node.transitions.values()].flat());
}

/** Returns the last payload of each offer that the steps have used, by the offer's key. */
export function payloadsOf(steps: readonly Step[]): Map<string, unknown> {
  const payloads = new Map<string, unknown>();
  // The steps come from a link, and may be malformed.
  for (const step of steps) {
    if (step?.type === 'send') {
      const { type, ...payload } = Object(step.event);
      if (Object.keys(payload).length > 0) payloads.set(`send ${step.actor} ${type}`, payload);
    } else if (step?.type === 'resolve' || step?.type === 'reject' || step?.type === 'emit') {
      if (step.value != null) payloads.set(`${step.type} ${step.actor}`, step.value);
    }
  }
  return payloads;
}

/** Describes a step that has not been applied yet. */
export function stepText(run: Run, step: Step): string {
  if (step.type === 'guard') return `[${step.name}] is ${step.value}`;
  if (step.type === 'send') {
    const { type, ...payload } = step.event;
    const assumed = run.assumptions.transitionOf(step.assume?.[0]);
    if (assumed !== undefined && type.startsWith('xstate.')) return arrowText(assumed);
    const child = step.actor && run.actors.find((it) => it.address === step.actor)?.name;
    const text = Object.keys(payload).length === 0 ? type : `${type} ${valueText(payload)}`;
    return child ? `${text} to ${child}` : text;
  }
  const key = `${step.type} ${step.type === 'fire' ? step.timer : step.actor}`;
  const label = pendingOffers(run).find((it) => it.key === key)?.label ?? key;
  return step.type === 'fire' || step.value === null ? label : `${label} ${valueText(step.value)}`;
}
