/**
 * Builds the rows of the event list around a moment. Each event becomes a sentence, and consecutive
 * heartbeats and their replies collapse into one row. A step of a user's Raft has the sentence of
 * its story, and collapses only if it changes nothing.
 */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import { listText } from '../../../runtime/support/list-of.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import { messageText } from '../../labs/own/own-story.js';
import { decodeUserMessage } from '../../labs/user-raft.js';
import { WEIGHT } from '../../sim/story/diagram.js';
import type { EventGroup } from './describe.js';
import type { Flight } from './flights.js';
import { shortName } from './groups.js';
import { ignoredText } from './ignored-events.js';
import { familyOf, ROUTINE, textOf } from './message-text.js';
import type { Moment } from './reach.js';
import type { Recording } from './recording.js';
import { flightText } from './system-text.js';

export interface EventRow {
  /** The index of the row's last event. */
  readonly at: number;
  readonly group: EventGroup;
  readonly actorName: string;
  readonly text: string;
  /** The number of events in the row. */
  readonly count: number;
}

export interface RowFilter {
  readonly groups: ReadonlySet<EventGroup>;
  /** Show only this actor's events. Undefined shows all actors. */
  readonly actor: string | undefined;
  /** Lowercase search words. A row must contain all of them. */
  readonly words: readonly string[];
  readonly areHeartbeatsShown: boolean;
}

/** Maximum number of events examined in each direction. */
const SEARCH_MAX = 60_000;
const SENTENCES = new WeakMap<TraceEvent, string>();

/** Returns up to `limits.before` rows before the moment and `limits.after` after it, in order. */
export function rowsAround(
  { recording, position }: Moment,
  filter: RowFilter,
  limits: { readonly before: number; readonly after: number },
): readonly EventRow[] {
  const before = gather(recording, position - 1, -1, limits.before, filter).reverse();
  return [...before, ...gather(recording, position, 1, limits.after, filter)];
}

function gather(
  recording: Recording,
  from: number,
  direction: 1 | -1,
  limit: number,
  filter: RowFilter,
): EventRow[] {
  const rows: EventRow[] = [];
  let heartbeats: number[] = [];
  const endFold = (): void => {
    if (heartbeats.length > 0) rows.push(foldOf(recording, heartbeats));
    heartbeats = [];
  };
  const isFolding = !filter.areHeartbeatsShown && filter.words.length === 0;
  for (let looked = 0; looked < SEARCH_MAX && rows.length < limit; looked++) {
    const at = from + looked * direction;
    const event = recording.events[at];
    if (event === undefined) break;
    if (!isWanted(recording, event, at, filter)) continue;
    if (isFolding && isHeartbeatTraffic(recording, event, at)) {
      heartbeats.push(at);
      continue;
    }
    endFold();
    rows.push({
      at,
      group: groupIn(recording, event) as EventGroup,
      actorName: recording.nameOf(event.actor),
      text: sentenceOf(recording, event, at),
      count: 1,
    });
  }
  endFold();
  return rows;
}

function groupIn({ ownSteps, describer }: Recording, event: TraceEvent): EventGroup | undefined {
  const step = ownSteps.of(event);
  const group = describer.groupOf(event);
  if (step === undefined || group === 'steps') return group;
  if (step.weight > WEIGHT.routine) return 'steps';
  return step.from === undefined ? 'every step' : 'messages';
}

function foldOf({ events, flights }: Recording, places: readonly number[]): EventRow {
  const leaders = new Set<string>();
  let last = '';
  for (const at of places.toSorted((a, b) => a - b)) {
    const event = events[at];
    if (event?.type !== 'send') continue;
    const flight = flights.find(event.message, at + 1);
    const isOwnHeartbeat = flight?.isOwn && familyOf(flight) === 'heartbeat';
    if (isOwnHeartbeat) last = `; the last is ${wordsOf(flight)}`;
    if (isOwnHeartbeat || event.kind === 'raftAppend') leaders.add(shortName(event.from));
  }
  const whose = leaders.size === 0 ? '' : ` from ${listText([...leaders])}`;
  const text = `heartbeats${whose}, and replies${last}`;
  return { at: Math.max(...places), group: 'messages', actorName: '', text, count: places.length };
}

function isWanted(recording: Recording, event: TraceEvent, at: number, filter: RowFilter): boolean {
  const { groups, actor, words } = filter;
  const group = groupIn(recording, event);
  if (group === undefined || !groups.has(group) || isLostAtOnce(recording, event, at)) return false;
  const isStray = event.type === 'drop' && event.reason === 'stray';
  const isTraffic = event.type === 'send' || event.type === 'deliver' || isStray;
  const flight = isTraffic ? recording.flights.find(event.message, at + 1) : undefined;
  // The row of the step that handles the message covers its delivery.
  if (flight?.isInternal || (event.type === 'deliver' && flight?.isOwn)) return false;
  if (actor !== undefined && recording.describer.actorOf(event.actor) !== actor) return false;
  if (words.length === 0) return true;
  const kind = 'kind' in event ? event.kind : '';
  const actorName = `${event.actor} ${shortName(event.actor)}`;
  const text = `${actorName} ${sentenceOf(recording, event, at)} ${kind}`.toLowerCase();
  return words.every((word) => text.includes(word));
}

/** True for a send whose drop is the very next event. The drop's row covers both. */
function isLostAtOnce({ events }: Recording, event: TraceEvent, at: number): boolean {
  const next = events[at + 1];
  return event.type === 'send' && next?.type === 'drop' && next.message === event.message;
}

/** Describes an event, including the content of its message if it has one. */
function sentenceOf(recording: Recording, event: TraceEvent, at: number): string {
  return getOrAdd(SENTENCES, event, () => read(recording, event, at));
}

function read(recording: Recording, event: TraceEvent, at: number): string {
  if (event.type !== 'send' && event.type !== 'deliver' && event.type !== 'drop') {
    const { text = eventTextOf(recording, event), from } = recording.ownSteps.of(event) ?? {};
    return from === undefined ? text : text.replace(/^gets/, `gets from ${from}:`);
  }
  const flight = recording.flights.find(event.message, at + 1);
  const unknown = recording.flights.isReliable(event) ? 'a message' : `“${event.kind}”`;
  const words = flight === undefined ? unknown : wordsOf(flight);
  const [from, to] = [event.from, event.to].map(recording.nameOf);
  if (event.type === 'send') return `sends to ${to}: ${words}`;
  if (recording.waitsInMailbox(event, at + 1)) return `is paused, so ${words} from ${from} waits`;
  if (event.type === 'deliver') return `receives from ${from}: ${words}`;
  if (event.reason === 'stray' && flight?.eventType !== undefined) {
    return `ignores ${words} from ${from}, because the call has already ended`;
  }
  if (event.reason === 'gone' && recording.flights.isRepeatedCall(event)) {
    return `${to} is down, so ${from} repeats ${words} if ${to} restarts in time`;
  }
  return `${words} from ${from} to ${to} is lost${LOST[event.reason] ?? `: ${event.reason}`}`;
}

function eventTextOf(recording: Recording, event: TraceEvent): string {
  const detailed = recording.withDetails(event);
  const ignored = ignoredText(recording, event);
  const text = ignored ?? recording.describer.eventText(detailed);
  if (detailed.type !== 'transition' || detailed.receiver === undefined) return text;
  return `${detailed.receiver} ${ignored ?? `handles ${text}`}`;
}

/** The title of a user's message is only its type, so the fields follow it. */
function wordsOf(flight: Flight): string {
  if (flight.eventType !== undefined) return flightText(flight);
  const { isOwn, payload } = flight;
  if (isOwn && payload) return messageText(decodeUserMessage(payload));
  return `“${textOf(flight).title}”`;
}

const LOST: Readonly<Record<string, string>> = {
  cut: ': the link is cut',
  loss: ' in transit',
  gone: ': the receiver is down',
};

/** The message of an event, or of a user's step that changes nothing and does not fail. */
function flightOf(recording: Recording, event: TraceEvent, at: number): Flight | undefined {
  const { flights, ownSteps, events } = recording;
  if (event.type === 'send' || event.type === 'deliver' || event.type === 'drop') {
    return flights.find(event.message, at + 1);
  }
  const { from, weight } = ownSteps.of(event) ?? {};
  if (from === undefined || weight !== WEIGHT.routine || events[at + 1]?.type === 'violation') {
    return undefined;
  }
  return flights.lastBetween(from, event.actor, at);
}

/** True if the event concerns a heartbeat or a reply to one. */
function isHeartbeatTraffic(recording: Recording, event: TraceEvent, at: number): boolean {
  const flight = flightOf(recording, event, at);
  if (flight === undefined) return false;
  const family = familyOf(flight);
  return family === 'heartbeat' || (ROUTINE.has(family) && isHeartbeatReply(recording, flight));
}

function isHeartbeatReply({ flights }: Recording, answer: Flight): boolean {
  const question = flights.lastBetween(answer.to, answer.from, answer.sentPosition);
  return question !== undefined && familyOf(question) === 'heartbeat';
}
