/**
 * Tracks each message of a run from its send to its delivery or loss. The simulator reports the
 * arrival time at the send, but a scenario may hold the message for longer. In a trace, the time is
 * known only from the deliver or drop event.
 */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { MessageKind } from '../../../../actors/message-kinds.js';
import type { Address, DropReason, Micros, Rpc } from '../../../../actors/ports.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import { countWhile } from './search.js';

export interface Flight {
  /** The message's number in the trace. Duplicates of a message share it. */
  readonly message: number;
  readonly from: Address;
  readonly to: Address;
  readonly kind: MessageKind;
  readonly rpc: Rpc;
  readonly correlation: number;
  readonly sizeBytes: number;
  readonly sentAt: Micros;
  /** Set for an old message that the network has repeated at `sentAt`. */
  readonly firstSentAt?: Micros;
  /** True for a duplicate that is known only from its deliver or drop event. */
  readonly isUnscheduled?: boolean;
  /** The position just after the send event. */
  sentPosition: number;
  /** The arrival time, or undefined while it is unknown. */
  arrivesAt: Micros | undefined;
  /** The position just after the deliver or drop event. Infinity while the message is in flight. */
  endPosition: number;
  /** The outcome. Undefined while in flight; `not seen` if the trace has a gap there. */
  end: 'delivered' | DropReason | 'not seen' | undefined;
  /** The message's bytes, or undefined if they were not recorded. */
  payload: Uint8Array | undefined;
  /** True for a follower's probe of its leader, and for the answer; see `probes.ts`. */
  isProbe?: boolean;
  /** True for a message of the `exactly-once` scenario, whose kind is only `custom`. */
  isLedger?: boolean;
  /** True for a message of a user's Raft. Its payload is JSON, and has its own type. */
  isOwn?: boolean;
  /** True for a reply that the runtime of a user's system sends by itself. No view shows it. */
  isInternal?: boolean;
  /** For an event of a user's system, the number of its type, from 1. It selects the colour. */
  eventType?: number;
}

/** A drop or a delay that the user has applied to one message. */
interface MessageFault {
  readonly flight: Flight;
  /** The position just after the fault event. */
  readonly position: number;
  /** The added delay, or undefined for a drop. */
  readonly micros: Micros | undefined;
}

type MessageEvent = Extract<TraceEvent, { type: 'send' | 'deliver' | 'drop' }>;

/** How long a message that is dropped at its sender stays visible. */
export const LOSS_SHOWN_MICROS = 15_000;

/**
 * On threads, a message's deliver or drop event follows its send within this time, unless that
 * event is missing from the trace.
 */
const SEEN_WITHIN_MICROS = 200_000;

/** Maximum number of messages that one search examines. */
const SEARCH_MAX = 2000;

export class Flights {
  /** True if the events come from the simulator, which records every outcome after its send. */
  isComplete = false;
  /** The actors and families of a user's system that have reliable links to each other. */
  readonly reliableActors = new Set<Address>();
  #all: Flight[] = [];
  /** The messages in flight, by message number. */
  readonly #open = new Map<number, Flight[]>();
  /** Deliver and drop events that arrived before their send event, by message number. */
  readonly #early = new Map<number, Exclude<MessageEvent, { type: 'send' }>>();
  #faults: MessageFault[] = [];
  #longestMicros = LOSS_SHOWN_MICROS;

  get all(): readonly Flight[] {
    return this.#all;
  }

  /** Whether a link, or a message on it, is reliable. A fault can only delay such a message. */
  isReliable({ from, to }: Pick<Flight, 'from' | 'to'>): boolean {
    return this.reliableActors.has(from) && this.reliableActors.has(to);
  }

  /** The application repeats such a call after its receiver's restart, until the call times out. */
  isRepeatedCall({ to, rpc }: Pick<Flight, 'to' | 'rpc'>): boolean {
    return rpc === 'request' && this.reliableActors.has(to);
  }

  /** Yields at most `limit` of the messages sent up to the position, newest first. */
  *sentBefore(position: number, limit: number = SEARCH_MAX): Generator<Flight> {
    const count = countWhile(this.#all.length, (at) => this.#flight(at).sentPosition <= position);
    for (let at = count - 1; at >= Math.max(0, count - limit); at--) yield this.#flight(at);
  }

  /** Finds a message by number among the most recent ones sent up to the position. */
  find(message: number, position: number): Flight | undefined {
    for (const flight of this.sentBefore(position)) if (flight.message === message) return flight;
    return undefined;
  }

  /** Finds the latest message from `from` to `to` that was delivered or dropped by the position. */
  lastBetween(from: Address, to: Address, position: number): Flight | undefined {
    for (const flight of this.sentBefore(position)) {
      if (flight.from === from && flight.to === to && flight.endPosition <= position) return flight;
    }
    return undefined;
  }

  /** Records a send, deliver or drop event. Returns the new flight if it is a send. */
  event(event: MessageEvent, position: number): Flight | undefined {
    if (event.type === 'send') return this.#add(event, position);
    this.#ended(event, position);
    return undefined;
  }

  /** Marks all lossy messages in flight to a dead receiver as lost. */
  receiverDied(name: Address, at: Micros, position: number): void {
    if (this.isComplete) return;
    this.#close((it) => it.to === name && !this.isReliable(it), 'gone', at, position);
  }

  /**
   * Handles a gap in the trace: old messages still in flight get the outcome `not seen`, unless
   * they may still arrive.
   */
  noteGap(at: Micros, position: number, mayArrive = (_: Flight): boolean => false): void {
    const isOld = (it: Flight) => it.sentAt < at - SEEN_WITHIN_MICROS && !mayArrive(it);
    this.#close(isOld, 'not seen', undefined, position);
  }

  /** Keeps a delivered message in flight, because its receiver is paused. */
  postpone(message: number): void {
    for (const flight of this.#open.get(message) ?? []) flight.arrivesAt = undefined;
  }

  /** Starts a new flight if the network repeats a message whose earlier flights have ended. */
  reopen(message: number, at: Micros, position: number): void {
    const first = this.#open.has(message) ? undefined : this.find(message, position);
    if (first === undefined) return;
    const start = {
      sentAt: at,
      sentPosition: position,
      firstSentAt: first.firstSentAt ?? first.sentAt,
    };
    const copy = {
      ...first,
      ...start,
      arrivesAt: undefined,
      end: undefined,
      endPosition: Infinity,
    };
    this.#all.push(copy);
    this.#open.set(message, [copy]);
  }

  /** Records the arrival time that the network scheduled. A second call records a duplicate. */
  scheduled(message: number, payload: Uint8Array, arrivesAt: Micros): void {
    const copies = this.#open.get(message);
    const first = copies?.[0];
    if (copies === undefined || first === undefined) return;
    this.#longestMicros = Math.max(this.#longestMicros, arrivesAt - first.sentAt);
    if (first.arrivesAt === undefined) {
      first.arrivesAt = arrivesAt;
      first.payload = payload;
      return;
    }
    const copy = { ...first, arrivesAt };
    this.#all.push(copy);
    copies.push(copy);
  }

  /** Records a fault event if it drops or delays one message. */
  noteFault({ fault, detail }: Extract<TraceEvent, { type: 'fault' }>, position: number): void {
    if (fault !== 'dropMessage' && fault !== 'delayMessage') return;
    const { message, micros } = detail as { message: number; micros?: Micros };
    for (const flight of this.#open.get(message) ?? []) {
      this.#faults.push({ flight, position, micros });
      this.#moveArrival(flight, micros ?? 0);
    }
  }

  /** Whether the message has arrived or is lost. The user's drop precedes its drop event. */
  hasEnded(flight: Flight, position: number): boolean {
    if (flight.endPosition <= position) return true;
    return this.#faults.some((it) => {
      return it.flight === flight && it.micros === undefined && it.position <= position;
    });
  }

  /** Returns the messages in flight at the position and those just lost, newest first. */
  inFlightAt(position: number, time: Micros, limit: number): Flight[] {
    const found: Flight[] = [];
    const earliest = this.#earliestSend(time);
    for (const flight of this.sentBefore(position, Infinity)) {
      if (found.length >= limit || flight.sentAt < earliest) break;
      const isLost = flight.end === 'loss' || flight.end === 'cut';
      const isShown = isLost && isLostAtOnce(flight) && time < flight.sentAt + LOSS_SHOWN_MICROS;
      if (!this.hasEnded(flight, position) || isShown) found.push(flight);
    }
    return found;
  }

  /** Returns the messages that were in flight at any time in `from … to`, oldest first. */
  between(from: Micros, to: Micros, position: number): Flight[] {
    const earliest = this.#earliestSend(from);
    const first = countWhile(this.#all.length, (at) => this.#flight(at).sentAt < earliest);
    const found: Flight[] = [];
    for (let at = first; at < this.#all.length; at++) {
      const flight = this.#flight(at);
      if (flight.sentAt > to || flight.sentPosition > position) break;
      if (flight.endPosition > position || (flight.arrivesAt ?? to) >= from) found.push(flight);
    }
    return found;
  }

  /** Discards the messages sent in the first `count` events and shifts the other positions. */
  drop(count: number): void {
    for (const [message, copies] of this.#open) {
      if (copies.every(({ sentPosition }) => sentPosition <= count)) this.#open.delete(message);
    }
    this.#all = this.#all.filter(({ sentPosition }) => sentPosition > count);
    for (const flight of this.#all) {
      flight.sentPosition -= count;
      flight.endPosition -= count;
    }
  }

  truncate(length: number): void {
    for (const { flight, position, micros = 0 } of this.#faults) {
      if (position > length) this.#moveArrival(flight, -micros);
    }
    this.#faults = this.#faults.filter(({ position }) => position <= length);
    this.#all = this.#all.filter(
      (it) => (it.isUnscheduled ? it.endPosition : it.sentPosition) <= length,
    );
    this.#open.clear();
    this.#early.clear();
    for (const flight of this.#all) {
      if (flight.endPosition <= length) continue;
      flight.endPosition = Number.POSITIVE_INFINITY;
      flight.end = undefined;
      getOrAdd(this.#open, flight.message, () => []).push(flight);
    }
  }

  /** No message that is in flight at `time` was sent before the result. */
  #earliestSend(time: Micros): Micros {
    const earliest = time - this.#longestMicros;
    // On threads, an old lossy message without an outcome has only lost its event.
    if (!this.isComplete && this.reliableActors.size === 0) return earliest;
    for (const [oldest] of this.#open.values()) {
      if (oldest && (this.isComplete || this.isReliable(oldest)))
        return Math.min(earliest, oldest.sentAt);
    }
    return earliest;
  }

  #moveArrival(flight: Flight, micros: Micros): void {
    if (flight.arrivesAt === undefined) return;
    flight.arrivesAt += micros;
    this.#longestMicros = Math.max(this.#longestMicros, flight.arrivesAt - flight.sentAt);
  }

  #close(
    isMeant: (flight: Flight) => boolean,
    end: NonNullable<Flight['end']>,
    at: Micros | undefined,
    position: number,
  ): void {
    for (const [message, copies] of this.#open) {
      const [first] = copies;
      if (first === undefined || !isMeant(first)) continue;
      for (const flight of copies) {
        Object.assign(flight, { end, endPosition: position, arrivesAt: at ?? flight.sentAt });
      }
      this.#open.delete(message);
    }
  }

  #add(event: Extract<TraceEvent, { type: 'send' }>, position: number): Flight {
    const { at, type: _, seq: _seq, actor: _actor, payload, ...fields } = event;
    const flight: Flight = {
      ...fields,
      sentAt: at,
      sentPosition: position,
      arrivesAt: undefined,
      endPosition: Number.POSITIVE_INFINITY,
      end: undefined,
      payload: payload === undefined ? undefined : Uint8Array.fromBase64(payload),
    };
    this.#all.push(flight);
    getOrAdd(this.#open, flight.message, () => []).push(flight);
    const end = this.#early.get(flight.message);
    if (end !== undefined) this.#ended({ ...end, at }, position);
    return flight;
  }

  #ended(event: Exclude<MessageEvent, { type: 'send' }>, position: number): void {
    const copies = this.#open.get(event.message) ?? [];
    const arrived = copies.findIndex(({ arrivesAt }) => arrivesAt === event.at);
    const [flight = this.#addDuplicate(event.message)] = copies.splice(Math.max(0, arrived), 1);
    if (copies.length === 0) this.#open.delete(event.message);
    if (flight === undefined) {
      if (this.#early.size >= SEARCH_MAX) this.#early.clear();
      this.#early.set(event.message, event);
      return;
    }
    flight.endPosition = position;
    flight.end = event.type === 'drop' ? event.reason : 'delivered';
    flight.arrivesAt = event.at;
    this.#longestMicros = Math.max(this.#longestMicros, event.at - flight.sentAt);
  }

  /** On threads, an outcome without a flight is no duplicate: its send event may still follow. */
  #addDuplicate(message: number): Flight | undefined {
    const first = this.isComplete ? this.find(message, Infinity) : undefined;
    if (first === undefined) return undefined;
    const copy = { ...first, isUnscheduled: true };
    this.#all.splice(this.#all.lastIndexOf(first) + 1, 0, copy);
    return copy;
  }

  #flight(at: number): Flight {
    return this.#all[at] as Flight;
  }
}

/** True for the messages of elections, which are drawn even under load. */
export function isRare({ kind, isProbe }: Flight): boolean {
  return isProbe !== true && /Vote|TimeoutNow/.test(kind);
}

/** A message whose arrival time is unknown is drawn at this fraction of its path. */
const HELD_PROGRESS = 0.8;

/** Returns the fraction of its path that a message has travelled, from 0 to 1. */
export function progressAt(flight: Flight, time: Micros, position: number): number {
  const { sentAt, arrivesAt, endPosition } = flight;
  if (endPosition <= position) return 1;
  if (arrivesAt === undefined || arrivesAt < time) return HELD_PROGRESS;
  return Math.max(0, time - sentAt) / Math.max(1, arrivesAt - sentAt);
}

/** True if the message was dropped. */
export function isLost({ end }: Flight): boolean {
  return end !== undefined && end !== 'delivered' && end !== 'not seen';
}

/**
 * On threads, the send and drop events read the clock separately, so their timestamps may differ by
 * this much.
 */
const AT_ONCE_MICROS = 20;

/** True if the message was dropped at the sender, by a cut link or by packet loss. */
export function isLostAtOnce(flight: Flight): boolean {
  const { arrivesAt = 0, sentAt } = flight;
  return isLost(flight) && arrivesAt - sentAt < AT_ONCE_MICROS;
}
