/** Describes a user's system in its own words: actors, states, event types and fields. */

import type { AnyMachineSnapshot } from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import type { StateValue, TraceEvent } from '../../../runtime/trace/record.js';
import { decodeMessage, labelOf } from '../../../services/system/messages.js';
import { eventName, eventText, stateText, valueText } from '../../system-sim/words.js';
import type { ActorState } from './actor-state.js';
import type { Flight } from './flights.js';

type Field = readonly [name: string, value: string];

export function statesText(value: StateValue): string {
  return stateText({ value, context: {} } as AnyMachineSnapshot);
}

export function statusText({ status, value, incarnation, hasStopped }: ActorState): string {
  if (status === 'down' && incarnation > 0) return hasStopped ? 'stopped' : 'down';
  if (value === null) return 'starting';
  return status === 'paused' ? `paused in ${statesText(value)}` : statesText(value);
}

export function transitionText(step: Extract<TraceEvent, { type: 'transition' }>): string {
  const to = statesText(step.to);
  if (step.from === null) return `starts in ${to}`;
  const from = statesText(step.from);
  return `${eventName(step.event)}: ${from === to ? `stays in ${to}` : `${from} → ${to}`}`;
}

/** Lists the fields of a context or an event. */
export function fieldsOf(value: unknown): Field[] {
  return Object.entries(value ?? {}).map(([name, field]) => [name, valueText(field)]);
}

/** A busy system records some messages without their payload, and a large one only in part. */
export function eventTypeOf({ payload }: Flight): string {
  return (payload && labelOf(payload)) ?? 'message';
}

export function eventFieldsOf({ payload }: Flight): Field[] {
  const message = payload && decodeMessage(payload);
  if (message === undefined) return [['fields', 'not recorded']];
  return fieldsOf(message.event).filter(([name]) => name !== 'type');
}

/** For example `vote(ok true)`, as in the story of a failure. */
export function flightText(flight: Flight): string {
  const message = flight.payload && decodeMessage(flight.payload);
  return message ? eventText(message.event) : `${eventTypeOf(flight)}(…)`;
}

/** Shortens the middle of a name, because the names of peers usually differ at the end. */
export function abbreviate(name: Address, length: number): string {
  const end = Math.min(4, Math.floor(length / 2));
  return name.length <= length ? name : `${name.slice(0, length - end - 1)}…${name.slice(-end)}`;
}
