/**
 * The events of one thread between two shipments: what it observes costs it a few stores into a
 * buffer of fixed size, and nothing once that is full. Then events are counted, and the shipment
 * ends with a `gap`. What there may be any number of is numbers, and words that stand once in a
 * batch; rarer events go beside them.
 */
import { codeOfKind, kindOfCode, type MessageKind } from '../../actors/message-kinds.js';
import type { Address, Micros, Rpc } from '../../actors/ports.js';
import { copyPayload } from '../router/payload.js';
import { wholeAddresses } from '../router/server-address.js';
import type { DropReason, Recorder, StateValue, TraceBody } from './record.js';

/** An event before it has its place in a trace. */
export type UnplacedEvent = TraceBody & { readonly at: Micros; readonly actor: Address };

/** What the router knows of a message. Ids are the router's. */
export interface ObservedMessage {
  readonly message: number;
  readonly from: number;
  readonly to: number;
  readonly kind: MessageKind;
  readonly rpc: Rpc;
  readonly correlation: number;
  /** The name of the one who lives on another server, of which only the server has an id. */
  readonly elsewhere?: Address;
}

/** What an observer wants of each thread. */
export interface Interest {
  /**
   * Messages, steps, timers and writes of each `SLOT_MICROS` of a flood; a thread that is not
   * flooded may have `CALM` times as many. Rarer events always come.
   */
  readonly perSlot: number;
  /** How many bytes of messages are kept between two shipments. */
  readonly payloadBytes: number;
}

/** All events, but no payloads. */
export const ALL_EVENTS: Interest = { perSlot: Number.POSITIVE_INFINITY, payloadBytes: 0 };

/** Plain data, for a port. */
export interface EventBatch {
  /** `ROW` numbers an event. */
  readonly rows: Float64Array<ArrayBuffer>;
  /** Names and states, which rows have by their place here. */
  readonly words: readonly StateValue[];
  /** Rarer events, as they are; a row says where each belongs. */
  readonly others: readonly UnplacedEvent[];
  /** What the messages say, one after the other. */
  readonly payloads: Uint8Array<ArrayBuffer>;
}

/**
 * What it is, and when; then of a message its number, from, to, kind and rpc, correlation, size,
 * where its payload is, and who is elsewhere; of the others what `record` says.
 */
const ROW = 10;
const SLOT_MICROS = 100_000;
/** More than so many times what is kept of a flood are one. */
const CALM = 8;
/** Larger payloads are not shown. */
const PAYLOAD_BYTES_MAX = 1_024;
const RPCS: readonly Rpc[] = ['none', 'request', 'reply'];
const REASONS: readonly DropReason[] = ['loss', 'cut', 'gone', 'overflow', 'stray'];
/** Besides messages, what there may be any number of. */
const OFTEN: ReadonlySet<TraceBody['type']> = new Set([
  'transition',
  'timerSet',
  'timerCancelled',
  'timerFired',
  'write',
  'persisted',
]);
/** For a word or a payload that there is not. */
const NONE = -1;

/** What a row is: one of `others`, … */
const OTHER = 0;
const TRANSITION = 1;
const TIMER_SET = 2;
const TIMER_CANCELLED = 3;
const TIMER_FIRED = 4;
const WRITE = 5;
const PERSISTED = 6;
/** … or a message: a send, a delivery, or a drop where it was sent or received. */
const SEND = 7;
const DELIVER = 8;
const DROP_SENT = 9;
const DROP_RECEIVED = DROP_SENT + REASONS.length;

export class EventRing implements Recorder {
  readonly #capacity: number;
  readonly #perSlot: number;
  readonly #rows: Float64Array<ArrayBuffer>;
  readonly #payloads: Uint8Array<ArrayBuffer>;
  #payloadBytes = 0;
  readonly #words = new Map<StateValue, number>();
  #others: UnplacedEvent[] = [];
  #count = 0;
  #lostCount = 0;
  #lastAt: Micros = 0;
  #slot = -1;
  /** Events of this slot that there were, and that it still takes. */
  #seen = 0;
  #left = 0;

  /**
   * Slots begin at the same time on all threads, so that what is kept of a flood belongs together:
   * sendings and their deliveries.
   */
  constructor(capacity: number, { perSlot, payloadBytes }: Interest = ALL_EVENTS) {
    this.#capacity = capacity;
    this.#perSlot = perSlot;
    this.#rows = new Float64Array(capacity * ROW);
    this.#payloads = new Uint8Array(payloadBytes);
  }

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  record(at: Micros, actor: Address, body: TraceBody): void {
    if (!this.#claim(at, !OFTEN.has(body.type))) return;
    switch (body.type) {
      case 'transition': {
        const from = body.from === null ? NONE : this.#word(body.from);
        this.#add(TRANSITION, at, actor, this.#word(body.event), from, this.#word(body.to));
        break;
      }
      case 'timerSet':
        this.#add(TIMER_SET, at, actor, this.#word(body.timer), body.deadline);
        break;
      case 'timerCancelled':
        this.#add(TIMER_CANCELLED, at, actor, this.#word(body.timer));
        break;
      case 'timerFired':
        this.#add(TIMER_FIRED, at, actor, this.#word(body.timer));
        break;
      case 'write':
        this.#add(WRITE, at, actor, body.token, body.sizeBytes);
        break;
      case 'persisted':
        this.#add(PERSISTED, at, actor, body.upTo);
        break;
      default:
        this.#rows[this.#count++ * ROW] = OTHER;
        this.#others.push({ at, actor, ...body });
    }
  }

  sent(
    at: Micros,
    message: ObservedMessage,
    sizeBytes: number,
    payload?: Uint8Array | readonly Uint8Array[],
  ): void {
    if (!this.#claim(at)) return;
    const place = this.#payloadBytes;
    const isKept =
      payload !== undefined &&
      sizeBytes <= PAYLOAD_BYTES_MAX &&
      place + sizeBytes <= this.#payloads.length;
    if (isKept) this.#payloadBytes = copyPayload(payload, this.#payloads, place);
    this.#message(SEND, at, message, sizeBytes, isKept ? place : NONE);
  }

  delivered(at: Micros, message: ObservedMessage, sizeBytes: number): void {
    if (this.#claim(at)) this.#message(DELIVER, at, message, sizeBytes);
  }

  /** `isSender`: it was lost where it was sent. */
  dropped(
    at: Micros,
    message: ObservedMessage,
    sizeBytes: number,
    reason: DropReason,
    isSender: boolean,
  ): void {
    const code = (isSender ? DROP_SENT : DROP_RECEIVED) + REASONS.indexOf(reason);
    if (this.#claim(at)) this.#message(code, at, message, sizeBytes);
  }

  /** What has gathered, as a batch of its own; the ring is empty again. */
  take(nameOf: (id: number) => Address | undefined): EventBatch {
    const rows = this.#rows.slice(0, this.#count * ROW);
    for (let at = 0; at < rows.length; at += ROW) {
      if ((rows[at] as number) < SEND) continue;
      rows[at + 3] = this.#word(nameOf(rows[at + 3] as number) ?? '');
      rows[at + 4] = this.#word(nameOf(rows[at + 4] as number) ?? '');
    }
    const others = this.#others;
    if (this.#lostCount > 0) {
      others.push({ at: this.#lastAt, actor: '', type: 'gap', events: this.#lostCount });
    }
    const words = [...this.#words.keys()];
    const payloads = this.#payloads.slice(0, this.#payloadBytes);
    this.#words.clear();
    this.#others = [];
    this.#payloadBytes = 0;
    this.#count = 0;
    this.#lostCount = 0;
    return { rows, words, others, payloads };
  }

  #add(code: number, at: Micros, actor: Address, a: number, b = 0, c = 0): void {
    const rows = this.#rows;
    const row = this.#count++ * ROW;
    rows[row] = code;
    rows[row + 1] = at;
    rows[row + 2] = this.#word(actor);
    rows[row + 3] = a;
    rows[row + 4] = b;
    rows[row + 5] = c;
  }

  #message(
    code: number,
    at: Micros,
    message: ObservedMessage,
    sizeBytes: number,
    payload = NONE,
  ): void {
    const rows = this.#rows;
    const row = this.#count++ * ROW;
    rows[row] = code;
    rows[row + 1] = at;
    rows[row + 2] = message.message;
    rows[row + 3] = message.from;
    rows[row + 4] = message.to;
    const { rpc } = message;
    const rpcCode = rpc === 'none' ? 0 : rpc === 'request' ? 1 : 2;
    rows[row + 5] = codeOfKind(message.kind) * 4 + rpcCode;
    rows[row + 6] = message.correlation;
    rows[row + 7] = sizeBytes;
    rows[row + 8] = payload;
    rows[row + 9] = message.elsewhere ? this.#word(message.elsewhere) : NONE;
  }

  /** Its place among the words. Steady machines keep the very same state value. */
  #word(word: StateValue): number {
    let place = this.#words.get(word);
    if (place === undefined) {
      place = this.#words.size;
      this.#words.set(word, place);
    }
    return place;
  }

  /** Whether there is room; else the event is only counted. */
  #claim(at: Micros, isRare = false): boolean {
    this.#lastAt = at;
    const slot = Math.floor(at / SLOT_MICROS);
    if (slot !== this.#slot) {
      const isFlooded = slot === this.#slot + 1 && this.#seen > CALM * this.#perSlot;
      this.#left = isFlooded ? this.#perSlot : CALM * this.#perSlot;
      this.#slot = slot;
      this.#seen = 0;
    }
    this.#seen++;
    if (this.#count < this.#capacity && (isRare || this.#left > 0)) {
      if (!isRare) this.#left--;
      return true;
    }
    this.#lostCount++;
    return false;
  }
}

/** How many events a batch has or stands for. */
export function countEvents({ rows, others }: EventBatch): number {
  const last = others.at(-1);
  return rows.length / ROW + (last?.type === 'gap' ? last.events : 0);
}

/** Stands for events that were left out. */
export function gapBatch(at: Micros, events: number): EventBatch {
  const others: UnplacedEvent[] = [{ at, actor: '', type: 'gap', events }];
  return { rows: new Float64Array(0), words: [], others, payloads: new Uint8Array(0) };
}

/** Events that have been unpacked, as a batch again: each row is `OTHER`. */
export function batchOf(others: readonly UnplacedEvent[]): EventBatch {
  const rows = new Float64Array(others.length * ROW);
  return { rows, words: [], others, payloads: new Uint8Array(0) };
}

/** Where the message numbers begin of the n-th of systems that are shown together; below 2^53. */
export function firstMessageOf(system: number): number {
  return (system % 31) * 2 ** 48;
}

/** Gives its messages other numbers, where those of two systems meet. */
export function renumberMessages({ rows }: EventBatch, by: number): void {
  for (let row = 0; row < rows.length; row += ROW) {
    if ((rows[row] as number) < SEND || rows[row + 2] === 0) continue;
    rows[row + 2] = (rows[row + 2] as number) + by;
  }
}

/** The events of a batch, in the order in which they were recorded. */
export function unpackEvents(batch: EventBatch): UnplacedEvent[] {
  const { rows, others } = batch;
  const events: UnplacedEvent[] = [];
  let next = 0;
  for (let row = 0; row < rows.length; row += ROW) {
    const code = rows[row] as number;
    if (code === OTHER) events.push(others[next++] as UnplacedEvent);
    else events.push(code < SEND ? eventAt(batch, row) : messageAt(batch, row));
  }
  // The gap has no row.
  for (; next < others.length; next++) events.push(others[next] as UnplacedEvent);
  return events;
}

function eventAt({ rows, words }: EventBatch, row: number): UnplacedEvent {
  const at = rows[row + 1] as number;
  const actor = words[rows[row + 2] as number] as Address;
  const [a, b, c] = [rows[row + 3] as number, rows[row + 4] as number, rows[row + 5] as number];
  const word = words[a] as string;
  switch (rows[row]) {
    case TRANSITION: {
      const from = b === NONE ? null : (words[b] as StateValue);
      return { at, actor, type: 'transition', event: word, from, to: words[c] as StateValue };
    }
    case TIMER_SET:
      return { at, actor, type: 'timerSet', timer: word, deadline: b };
    case TIMER_CANCELLED:
      return { at, actor, type: 'timerCancelled', timer: word };
    case TIMER_FIRED:
      return { at, actor, type: 'timerFired', timer: word };
    case WRITE:
      return { at, actor, type: 'write', token: a, sizeBytes: b };
    default:
      return { at, actor, type: 'persisted', upTo: a };
  }
}

function messageAt({ rows, words, payloads }: EventBatch, row: number): UnplacedEvent {
  const column = (at: number): number => rows[row + at] as number;
  const [code, at, what, sizeBytes, place] = [
    column(0),
    column(1),
    column(5),
    column(7),
    column(8),
  ];
  const name = (at: number) => (column(at) === NONE ? '' : (words[column(at)] as Address));
  const { from, to } = wholeAddresses(name(3), name(4), name(9));
  const kind = kindOfCode(what >> 2);
  const rpc = RPCS[what & 3] as Rpc;
  const fields = { message: column(2), from, to, kind, rpc, correlation: column(6), sizeBytes };
  if (code === DELIVER) return { at, actor: to, type: 'deliver', ...fields };
  if (code === SEND) {
    const payload = place === NONE ? undefined : payloads.subarray(place, place + sizeBytes);
    const said = payload === undefined ? {} : { payload: btoa(String.fromCharCode(...payload)) };
    return { at, actor: from, type: 'send', ...fields, ...said };
  }
  const isSender = code < DROP_RECEIVED;
  const reason = REASONS[code - (isSender ? DROP_SENT : DROP_RECEIVED)] as DropReason;
  return { at, actor: isSender ? from : to, type: 'drop', reason, ...fields };
}
