/**
 * The messages of a run, each from where it left to what became of it. The simulator tells when one
 * is to arrive as soon as it leaves; in a trace that is known from its end.
 */
import type { MessageKind } from '../../../actors/message-kinds.js';
import type { Address, Micros, Rpc } from '../../../actors/ports.js';
import type { DropReason, TraceEvent } from '../../trace/record.js';
import { countWhile } from './search.js';

export interface Flight {
  readonly message: number;
  readonly from: Address;
  readonly to: Address;
  readonly kind: MessageKind;
  readonly rpc: Rpc;
  readonly correlation: number;
  readonly sizeBytes: number;
  readonly sentAt: Micros;
  /** How many events had happened when it had left. */
  sentPosition: number;
  /** Undefined while nobody knows. */
  arrivesAt: Micros | undefined;
  /** How many events had happened when it had ended; infinite until then. */
  endPosition: number;
  end: 'delivered' | DropReason | 'not seen' | undefined;
  /** What it says; undefined where nobody has kept it. */
  payload: Uint8Array | undefined;
}

type MessageEvent = Extract<TraceEvent, { type: 'send' | 'deliver' | 'drop' }>;

/** What is lost where it leaves is shown for so long. */
export const LOSS_SHOWN_MICROS = 15_000;

/** On threads, what became of a message is known so much later at the latest, if it was kept. */
const SEEN_WITHIN_MICROS = 200_000;

/** Messages that a search goes back over. */
const LOOKED_AT_MAX = 2000;

export class Flights {
  #all: Flight[] = [];
  /** By number, those that have not ended. */
  readonly #open = new Map<number, Flight[]>();
  /** By number, ends that were heard of first: the sender's thread told late. */
  readonly #early = new Map<number, Exclude<MessageEvent, { type: 'send' }>>();
  #longestMicros = LOSS_SHOWN_MICROS;

  get all(): readonly Flight[] {
    return this.#all;
  }

  /** How many had left when so many events had happened. */
  countSent(position: number): number {
    return countWhile(this.#all.length, (at) => this.#flight(at).sentPosition <= position);
  }

  /** The message of that number, of those that had left by then and not long ago. */
  find(message: number, position: number): Flight | undefined {
    return this.#latest(position, (flight) => flight.message === message);
  }

  /** The last one that had arrived on that way by then. */
  lastBetween(from: Address, to: Address, position: number): Flight | undefined {
    return this.#latest(position, (flight) => {
      return flight.from === from && flight.to === to && flight.endPosition <= position;
    });
  }

  /** Returns the message when it is a new one. */
  event(event: MessageEvent, position: number): Flight | undefined {
    if (event.type === 'send') return this.#add(event, position);
    this.#ended(event, position);
    return undefined;
  }

  /** The receiver is dead, and with it what had not been delivered. */
  receiverDied(name: Address, at: Micros, position: number): void {
    this.#close(({ to }) => to === name, 'gone', at, position);
  }

  /** Threads have let events go: what became of some messages will not be known. */
  gapCame(at: Micros, position: number): void {
    const isOld = ({ sentAt }: Flight) => sentAt < at - SEEN_WITHIN_MICROS;
    this.#close(isOld, 'not seen', undefined, position);
  }

  /** The network tells when a message will arrive; a second time for a copy. */
  tookOff(message: number, payload: Uint8Array, arrivesAt: Micros): void {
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

  /** Those in the air when so many events had happened, and those just lost; newest first. */
  inAir(position: number, time: Micros, limit: number): Flight[] {
    const found: Flight[] = [];
    const last = this.countSent(position);
    const oldest = time - this.#longestMicros;
    for (let at = last - 1; at >= 0 && found.length < limit; at--) {
      const flight = this.#flight(at);
      if (flight.sentAt < oldest) break;
      const isLost = flight.end === 'loss' || flight.end === 'cut';
      const isShown = isLost && isLostAtOnce(flight) && time < flight.sentAt + LOSS_SHOWN_MICROS;
      if (flight.endPosition > position || isShown) found.push(flight);
    }
    return found;
  }

  /** Those that left, arrived or were in the air between the two times; oldest first. */
  between(from: Micros, to: Micros, position: number): Flight[] {
    const first = countWhile(
      this.#all.length,
      (at) => this.#flight(at).sentAt < from - this.#longestMicros,
    );
    const found: Flight[] = [];
    for (let at = first; at < this.#all.length; at++) {
      const flight = this.#flight(at);
      if (flight.sentAt > to || flight.sentPosition > position) break;
      if ((flight.arrivesAt ?? to) >= from) found.push(flight);
    }
    return found;
  }

  /** So many positions are gone, and with them the messages that had ended. */
  drop(count: number): void {
    this.#all = this.#all.filter(({ sentPosition }) => sentPosition > count);
    for (const flight of this.#all) {
      flight.sentPosition -= count;
      flight.endPosition -= count;
    }
    for (const [message, copies] of this.#open) {
      if (copies.every(({ sentPosition }) => sentPosition <= count)) this.#open.delete(message);
    }
  }

  truncate(length: number): void {
    this.#all = this.#all.filter(({ sentPosition }) => sentPosition <= length);
    this.#open.clear();
    this.#early.clear();
    for (const flight of this.#all) {
      if (flight.endPosition <= length) continue;
      flight.endPosition = Number.POSITIVE_INFINITY;
      flight.end = undefined;
      this.#openOf(flight.message).push(flight);
    }
  }

  #latest(position: number, isMeant: (flight: Flight) => boolean): Flight | undefined {
    const last = this.countSent(position) - 1;
    for (let at = last; at >= Math.max(0, last - LOOKED_AT_MAX); at--) {
      if (isMeant(this.#flight(at))) return this.#flight(at);
    }
    return undefined;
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
      payload: payload === undefined ? undefined : bytesOf(payload),
    };
    this.#all.push(flight);
    this.#openOf(flight.message).push(flight);
    const end = this.#early.get(flight.message);
    if (end !== undefined) this.#ended({ ...end, at }, position);
    return flight;
  }

  #ended(event: Exclude<MessageEvent, { type: 'send' }>, position: number): void {
    const copies = this.#open.get(event.message) ?? [];
    const arrived = copies.findIndex(({ arrivesAt }) => arrivesAt === event.at);
    const [flight] = copies.splice(Math.max(0, arrived), 1);
    if (copies.length === 0) this.#open.delete(event.message);
    if (flight === undefined) {
      if (this.#early.size >= LOOKED_AT_MAX) this.#early.clear();
      this.#early.set(event.message, event);
      return;
    }
    flight.endPosition = position;
    flight.end = event.type === 'drop' ? event.reason : 'delivered';
    flight.arrivesAt ??= event.at;
    this.#longestMicros = Math.max(this.#longestMicros, event.at - flight.sentAt);
  }

  #openOf(message: number): Flight[] {
    let copies = this.#open.get(message);
    if (copies === undefined) {
      copies = [];
      this.#open.set(message, copies);
    }
    return copies;
  }

  #flight(at: number): Flight {
    return this.#all[at] as Flight;
  }
}

/** Decodes base64. */
function bytesOf(text: string): Uint8Array {
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}

/** It did not arrive, and never will. */
export function isLost({ end }: Flight): boolean {
  return end !== undefined && end !== 'delivered' && end !== 'not seen';
}

/** A thread looks at its clock again for what becomes of a message. */
const AT_ONCE_MICROS = 20;

/** It never took off: the link was down, or the network lost it. */
export function isLostAtOnce(flight: Flight): boolean {
  const { arrivesAt = 0, sentAt } = flight;
  return isLost(flight) && arrivesAt - sentAt < AT_ONCE_MICROS;
}
