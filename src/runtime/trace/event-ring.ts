/**
 * Buffers the trace events of one thread until they are sent as a batch. Recording an event costs a
 * few stores into a fixed-size buffer. When the buffer is full, events are only counted, and the
 * batch ends with a `gap` event.
 *
 * Frequent events are stored as rows of numbers, with their strings interned per batch. Rare events
 * are kept as objects in a separate list.
 */
import { codeOfKind, kindOfCode, type MessageKind } from '../../../actors/message-kinds.js';
import type { Address, DropReason, Micros, Rpc } from '../../../actors/ports.js';
import { copyPayload } from '../router/payload.js';
import { fullAddresses } from '../router/server-address.js';
import type { Recorder, StateValue, StepDetails, TakenTransitions, TraceBody } from './record.js';

/** An event that has no sequence number yet. */
export type UnplacedEvent = TraceBody & { readonly at: Micros; readonly actor: Address };

/** The router's view of a message. `from` and `to` are router ids. */
export interface ObservedMessage {
  readonly message: number;
  readonly from: number;
  readonly to: number;
  readonly kind: MessageKind;
  readonly rpc: Rpc;
  readonly correlation: number;
  /**
   * The name of the sender or receiver on another server. The router id identifies only the server.
   */
  readonly elsewhere?: Address;
}

/** How much an observer wants to receive from each thread. */
export interface Interest {
  /**
   * The number of frequent events (messages, transitions, timers, writes) that a thread keeps per
   * `SLOT_MICROS` under heavy load. Under light load it keeps `LIGHT_LOAD_FACTOR` times as many.
   * The limit does not apply to rare events.
   */
  readonly perSlot: number;
  /** The maximum number of payload bytes per batch. */
  readonly payloadBytes: number;
  readonly untraced?: Untraced | undefined;
}

/** The internal traffic of a layer above the router, which no observer receives. */
export interface Untraced {
  /** The first bytes of its `custom` payloads. */
  readonly marks: readonly number[];
  /** The names of its timers. */
  readonly timers: readonly string[];
}

/** Keeps all events but no payloads. */
export const ALL_EVENTS: Interest = { perSlot: Number.POSITIVE_INFINITY, payloadBytes: 0 };

type Word = StateValue | readonly TakenTransitions[];

/** A batch of events as plain data, which can be posted to another thread. */
export interface EventBatch {
  /** `ROW` numbers per event. */
  readonly rows: Float64Array<ArrayBuffer>;
  /** The interned names, state values and transitions. Rows refer to them by index. */
  readonly words: readonly Word[];
  /** The rare events as objects. An `OTHER` row marks the position of each. */
  readonly others: readonly UnplacedEvent[];
  /** The message payloads, concatenated. */
  readonly payloads: Uint8Array<ArrayBuffer>;
}

/**
 * The numbers per row. A row starts with its type code and time. A message row continues with the
 * message number, from, to, kind and rpc, correlation, size, payload offset and `elsewhere`. See
 * `record` for the other rows.
 */
const ROW = 10;
const TAKEN_COLUMN = 6;
const SLOT_MICROS = 100_000;
/** A slot with more than `LIGHT_LOAD_FACTOR * perSlot` events counts as heavy load. */
const LIGHT_LOAD_FACTOR = 8;
/**
 * When a slot is full, this many changes of state are still kept, and the next slot keeps fewer
 * events instead. An election under load therefore has its exact time.
 */
const BORROWED_MOVES = 6;
/** Larger payloads are not recorded, except for the label at the start of a `custom` one. */
const PAYLOAD_BYTES_MAX = 1_024;
const LABEL_BYTES = 64;
const RPCS: readonly Rpc[] = ['none', 'request', 'reply'];
const REASONS: readonly DropReason[] = ['loss', 'cut', 'gone', 'overflow', 'stray'];
/** The frequent event types, apart from messages. */
const FREQUENT: ReadonlySet<TraceBody['type']> = new Set([
  'transition',
  'timerSet',
  'timerCancelled',
  'timerFired',
  'write',
  'persisted',
]);
/** Marks an absent word or payload. */
const NONE = -1;

/** The row type codes. `OTHER` refers to the next item in `others`. */
const OTHER = 0;
const TRANSITION = 1;
const TIMER_SET = 2;
const TIMER_CANCELLED = 3;
const TIMER_FIRED = 4;
const WRITE = 5;
const PERSISTED = 6;
/** The codes for messages. Drops have one code per reason, at the sender and at the receiver. */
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
  readonly #words = new Map<Word, number>();
  #others: UnplacedEvent[] = [];
  #count = 0;
  #lostCount = 0;
  #lastAt: Micros = 0;
  #slot = -1;
  /**
   * The number of events seen in this time slot. `#left` is the number of frequent events that can
   * still be kept in it.
   */
  #seen = 0;
  #left = 0;

  /**
   * Slots start at the same time on all threads, so that under load the threads keep events from
   * the same interval, and sends can be matched with their deliveries.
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

  /** `describe` returns the details of a transition. It is called only if the event is kept. */
  record(at: Micros, actor: Address, body: TraceBody, describe?: () => StepDetails): void {
    // A step that does not change the state keeps the same value object.
    const isMove = body.type === 'transition' && body.from !== body.to;
    if (!this.#claim(at, isMove ? 'move' : FREQUENT.has(body.type) ? 'frequent' : 'rare')) return;
    switch (body.type) {
      case 'transition': {
        const { taken, ...others } = describe?.() ?? {};
        if (Object.keys(others).length > 0) {
          this.#addOther({ at, actor, ...body, ...(taken && { taken }), ...others });
          break;
        }
        const from = body.from === null ? NONE : this.#word(body.from);
        this.#add(TRANSITION, at, actor, this.#word(body.event), from, this.#word(body.to));
        this.#rows[(this.#count - 1) * ROW + TAKEN_COLUMN] = taken ? this.#word(taken) : NONE;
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
        this.#addOther({ at, actor, ...body });
    }
  }

  #addOther(event: UnplacedEvent): void {
    this.#rows[this.#count++ * ROW] = OTHER;
    this.#others.push(event);
  }

  sent(
    at: Micros,
    message: ObservedMessage,
    sizeBytes: number,
    payload?: Uint8Array | readonly Uint8Array[],
  ): void {
    if (!this.#claim(at)) return;
    const place = this.#payloadBytes;
    const length = recordedBytes(sizeBytes);
    const hasLabel = message.kind === 'custom' && payload instanceof Uint8Array;
    const part =
      length === sizeBytes ? payload : hasLabel ? payload.subarray(0, length) : undefined;
    const isKept = part !== undefined && place + length <= this.#payloads.length;
    if (isKept) this.#payloadBytes = copyPayload(part, this.#payloads, place);
    this.#message(SEND, at, message, sizeBytes, isKept ? place : NONE);
  }

  delivered(at: Micros, message: ObservedMessage, sizeBytes: number): void {
    if (this.#claim(at)) this.#message(DELIVER, at, message, sizeBytes);
  }

  /** Records a drop. `isSender` is true if the message was dropped at the sender. */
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

  /** Returns the buffered events as a batch and empties the buffer. */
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

  /**
   * Interns a name or state value and returns its index. State values are compared by identity,
   * which works because an unchanged state value is the same object.
   */
  #word(word: Word): number {
    let place = this.#words.get(word);
    if (place === undefined) {
      place = this.#words.size;
      this.#words.set(word, place);
    }
    return place;
  }

  /** Returns true if the event can be stored. Otherwise counts it as dropped. */
  #claim(at: Micros, kind: 'frequent' | 'move' | 'rare' = 'frequent'): boolean {
    this.#lastAt = at;
    const slot = Math.floor(at / SLOT_MICROS);
    if (slot !== this.#slot) {
      const isFlooded = slot === this.#slot + 1 && this.#seen > LIGHT_LOAD_FACTOR * this.#perSlot;
      const allowance = isFlooded ? this.#perSlot : LIGHT_LOAD_FACTOR * this.#perSlot;
      this.#left = allowance + Math.min(0, this.#left);
      this.#slot = slot;
      this.#seen = 0;
    }
    this.#seen++;
    const isAllowed = kind === 'rare' || this.#left > (kind === 'move' ? -BORROWED_MOVES : 0);
    if (this.#count < this.#capacity && isAllowed) {
      if (kind !== 'rare') this.#left--;
      return true;
    }
    this.#lostCount++;
    return false;
  }
}

function recordedBytes(sizeBytes: number): number {
  return sizeBytes <= PAYLOAD_BYTES_MAX ? sizeBytes : LABEL_BYTES;
}

/** Returns the number of events in a batch, including those that were dropped. */
export function countEvents({ rows, others }: EventBatch): number {
  const last = others.at(-1);
  return rows.length / ROW + (last?.type === 'gap' ? last.events : 0);
}

/** Returns a batch that reports only dropped events. */
export function gapBatch(at: Micros, events: number): EventBatch {
  const others: UnplacedEvent[] = [{ at, actor: '', type: 'gap', events }];
  return { rows: new Float64Array(0), words: [], others, payloads: new Uint8Array(0) };
}

/** Packs event objects into a batch in which every row is `OTHER`. */
export function batchOf(others: readonly UnplacedEvent[]): EventBatch {
  const rows = new Float64Array(others.length * ROW);
  return { rows, words: [], others, payloads: new Uint8Array(0) };
}

/**
 * Returns the offset for the message numbers of one system, when several systems are shown
 * together. The offset is below 2^53.
 */
export function firstMessageOf(system: number): number {
  return (system % 31) * 2 ** 48;
}

/** Adds an offset to the message numbers, so that those of two systems do not collide. */
export function renumberMessages({ rows }: EventBatch, by: number): void {
  for (let row = 0; row < rows.length; row += ROW) {
    if ((rows[row] as number) < SEND || rows[row + 2] === 0) continue;
    rows[row + 2] = (rows[row + 2] as number) + by;
  }
}

/** Returns the events of a batch in the order in which they were recorded. */
export function unpackEvents(batch: EventBatch): UnplacedEvent[] {
  const { rows, others } = batch;
  const events: UnplacedEvent[] = [];
  let next = 0;
  for (let row = 0; row < rows.length; row += ROW) {
    const code = rows[row] as number;
    if (code === OTHER) events.push(others[next++] as UnplacedEvent);
    else events.push(code < SEND ? eventAt(batch, row) : messageAt(batch, row));
  }
  // The final `gap` event has no row.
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
      const taken = words[rows[row + TAKEN_COLUMN] as number] as TakenTransitions[] | undefined;
      const to = words[c] as StateValue;
      return { at, actor, type: 'transition', event: word, from, to, ...(taken && { taken }) };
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
  const { from, to } = fullAddresses(name(3), name(4), name(9));
  const kind = kindOfCode(what >> 2);
  const rpc = RPCS[what & 3] as Rpc;
  const fields = { message: column(2), from, to, kind, rpc, correlation: column(6), sizeBytes };
  if (code === DELIVER) return { at, actor: to, type: 'deliver', ...fields };
  if (code === SEND) {
    const payload =
      place === NONE ? undefined : payloads.subarray(place, place + recordedBytes(sizeBytes));
    const said = payload === undefined ? {} : { payload: payload.toBase64() };
    return { at, actor: from, type: 'send', ...fields, ...said };
  }
  const isSender = code < DROP_RECEIVED;
  const reason = REASONS[code - (isSender ? DROP_SENT : DROP_RECEIVED)] as DropReason;
  return { at, actor: isSender ? from : to, type: 'drop', reason, ...fields };
}
