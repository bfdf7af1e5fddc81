/** Describes a user's system in its own words: actors, states, event types and fields. */

import type { AnyMachineSnapshot } from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import { isInside } from '../../../runtime/chart-model/paths.js';
import { formatCount, plural } from '../../../runtime/support/counts.js';
import { readableCopy } from '../../../runtime/trace/readable-copy.js';
import type { StateValue, TraceEvent } from '../../../runtime/trace/record.js';
import type { MemberCounts } from '../../../runtime/trace/samples.js';
import { leavesOf } from '../../../runtime/xstate/snapshots.js';
import { destinationOf, FOR_CHILD } from '../../../services/system/child-table.js';
import { decodeMessage, labelOf } from '../../../services/system/messaging/messages.js';
import { eventName, eventText, stateText, valueText } from '../../system-sim/words.js';
import type { ActorState } from './actor-state.js';
import type { Flight } from './flights.js';

type Transition = Extract<TraceEvent, { type: 'transition' }>;
type Field = readonly [name: string, value: string];

export function statesText(value: StateValue): string {
  return stateText({ value, context: {} } as AnyMachineSnapshot);
}

export function statusText({
  status,
  value,
  incarnation,
  hasStopped,
  members,
}: ActorState): string {
  if (status === 'down' && incarnation > 0) return hasStopped ? 'stopped' : 'down';
  if (value === null) return 'starting';
  if (members === undefined) return (status === 'paused' ? 'paused in ' : '') + statesText(value);
  const total = plural(members.total, 'member');
  const count =
    members.failed === 0
      ? total
      : `${formatCount(members.failed)} of ${formatCount(members.total)} failed`;
  return status === 'paused' ? `paused with ${count}` : count;
}

/** Lists the number of a family's members in each leaf state. A parent would count them again. */
export function memberFieldsOf({ states, failed }: MemberCounts): Field[] {
  const paths = Object.keys(states);
  const counts = [...Object.entries(states), ['failed', failed] as const];
  return counts
    .filter(([path, count]) => path && count && !paths.some((it) => isInside(it, path)))
    .map(([path, it]) => [path, formatCount(it)]);
}

/** Names only the parallel regions that have changed. Empty if the states are the same. */
export function changeText(from: StateValue, to: StateValue): string {
  const [left, entered] = [changedLeaves(to, from), changedLeaves(from, to)];
  return entered.length === 0 ? '' : `${left.join(' + ')} → ${entered.join(' + ')}`;
}

/** The active leaf states of `to` that `from` does not have. */
export function changedLeaves(from: StateValue, to: StateValue): string[] {
  const before = leavesOf(from);
  return leavesOf(to).filter((it) => !before.includes(it));
}

/** Names the event of a step, with its error if it has one. */
export function causeText({ event, error }: Transition): string {
  return error === undefined ? eventName(event) : `${eventName(event)} (${error})`;
}

/** Says what the receiver of the event has done, and then what the rest of its tree has done. */
export function transitionText(step: Transition): string {
  const { actor, from, to, taken, receiver, children = [] } = step;
  const own = children.find(({ path }) => path === receiver);
  const others = children.filter((it) => it !== own).map((it) => partText(it.path, it));
  const hasRootMoved = taken !== undefined && receiver !== undefined;
  if (hasRootMoved) others.push(partText(actor, { from, to }));
  const first = receiver === undefined ? moveText({ from, to }) : own && moveText(own);
  const start = from === null ? first : [causeText(step), first ?? []].flat().join(': ');
  const more = others.length > PARTS_MAX ? [`${others.length - PARTS_MAX} more`] : [];
  return [start, ...others.slice(0, PARTS_MAX), ...more].join('; ');
}

type Part = Pick<NonNullable<Transition['children']>[number], 'from' | 'to' | 'end'>;

/** A step names at most this many machines after the receiver. */
const PARTS_MAX = 6;
const ENDS = { done: 'finishes', error: 'throws', stopped: 'is stopped' } as const;

function partText(name: string, part: Part): string {
  const hasChanged = part.from !== null && changeText(part.from, part.to) !== '';
  return `${name}${hasChanged ? ':' : ''} ${moveText(part)}`;
}

function moveText({ from, to, end }: Part): string {
  const change = from === null ? `starts in ${statesText(to)}` : changeText(from, to);
  if (end !== undefined) return change ? `${change}, and ${ENDS[end]}` : ENDS[end];
  return change || (leavesOf(to).length > 1 ? 'stays in its states' : `stays in ${statesText(to)}`);
}

/** Lists the fields of a context or an event, from the result of `readableCopy`. */
export function fieldsOf(copy: unknown): Field[] {
  if (copy === null) return [['context', 'not recorded']];
  return Object.entries(copy ?? {}).map(([name, field]) => [name, valueText(field)]);
}

/** A busy system records some messages without their payload, and a large one only in part. */
export function eventTypeOf({ payload }: Flight): string {
  const type = (payload && labelOf(payload)) ?? 'message';
  if (type !== FOR_CHILD) return type;
  return (payload && decodeMessage(payload))?.event['event']?.type ?? type;
}

/** True for the reply with which an actor acknowledges a `send` or a `create`. */
export function isAcknowledgement({ payload, rpc }: Flight): boolean {
  const kind = rpc === 'reply' && payload !== undefined && decodeMessage(payload)?.kind;
  return kind === 'handled' || kind === 'exists';
}

export function eventFieldsOf({ payload }: Flight): Field[] {
  const message = payload && decodeMessage(payload);
  if (message === undefined) return [['fields', 'not recorded']];
  return fieldsOf(readableCopy(message.event)).filter(([name]) => name !== 'type');
}

/** For example `vote(ok true)`, as in the story of a failure. */
export function flightText(flight: Flight): string {
  const message = flight.payload && decodeMessage(flight.payload);
  if (!message) return `${eventTypeOf(flight)}(…)`;
  const { to, event = message.event } = destinationOf(message.event) ?? {};
  const text = eventText({ ...Object(readableCopy(event)), type: event.type });
  return typeof to === 'object' ? `${text} for a child` : text;
}

/** Shortens the middle of a name, because the names of peers usually differ at the end. */
export function abbreviate(name: Address, length: number): string {
  const end = Math.min(4, Math.floor(length / 2));
  return name.length <= length ? name : `${name.slice(0, length - end - 1)}…${name.slice(-end)}`;
}

/**
 * Shortens a name so that it differs from the short forms of the `others`. If names would look
 * alike, their common start is left out instead of their middle.
 */
export function abbreviateAmong(name: Address, length: number, others: readonly Address[]): string {
  if (name.length <= length) return name;
  const start = name.slice(0, Math.floor(length / 3));
  const similar = others.filter((it) => it.length > length && it.startsWith(start));
  const shortForms = new Set(similar.map((it) => abbreviate(it, length)));
  if (shortForms.size === new Set(similar).size) return abbreviate(name, length);
  let shared = 0;
  while (shared < name.length - 1 && similar.every((it) => it[shared] === name[shared])) shared++;
  // Keep the first word that differs whole, if the names have words.
  const cut = /^.*[\W_]/s.exec(name.slice(0, shared))?.[0].length ?? shared;
  if (cut === 0) return abbreviate(name, length);
  const rests = similar.map((it) => it.slice(cut));
  return `…${abbreviateAmong(name.slice(cut), length - 1, rests).replace(/^…/, '')}`;
}

/** Returns an actor's context as bounded data. A sample from a thread already has that form. */
export function contextData(context: unknown, { isSimulated }: { isSimulated: boolean }): unknown {
  return isSimulated ? readableCopy(context) : context;
}
