/**
 * The settings and counters of every link, stored as numbers in one buffer. On worker threads this
 * is a SharedArrayBuffer. The controlling thread writes the settings, and every thread reads them.
 * Each counter has a single writer (the sender's or the receiver's thread), so counting needs no
 * atomics. A zeroed buffer is a network in which every link is up and has no faults, so unused
 * links take address space but no memory.
 *
 * Rows are indexed by slots, which are reused (`address-id.ts`). Each counter row therefore stores
 * the generations of the two ids that it counts for. The row's writer resets it when they change,
 * so no thread ever clears another thread's counters.
 *
 * The state word is read and written without `Atomics`. A cut takes effect shortly afterwards, as
 * on a real network, and checking for it costs one load.
 */
import { GENERATIONS, SLOT_BITS, SLOT_MASK, slotOf } from './address-id.js';
import { type Delay, type LabSettings, type LinkSettings, PLAIN_LINK } from './link-settings.js';

/** The reasons for which a link can be down. A link is up if neither bit is set. */
export const DOWN_CUT = 1;
export const DOWN_DISCONNECTED = 2;
/** Set when any setting differs from `PLAIN_LINK`. */
const FAULTY = 4;
/** Set on links that follow the labs' rules, which report losses to the caller. */
const LAB = 8;
/** Set once settings have been written. Until then they are zeros, which mean a plain link. */
const WRITTEN = 16;
const DOWN = DOWN_CUT | DOWN_DISCONNECTED;

const SETTINGS = 16;
const DROP = 0;
const DUPLICATE = 1;
const DUPLICATE_SPREAD = 2;
const DELAY_KIND = 3;
const DELAY_MIN = 4;
const DELAY_MEAN = 5;
const DELAY_MAX = 6;
const TAIL = 7;
const TAIL_MICROS = 8;
const REORDER = 9;
const BANDWIDTH = 10;
const LAB_SWITCHES = 11;
const DELAY_KINDS = ['none', 'constant', 'uniform', 'exponential'] as const;

/** A row is seven counters and their owner, 8 bytes each: one cache line with a single writer. */
const COUNTERS = 8;
/** The field that holds the generations of the link's two ids. */
const OWNER = 7;
const SENT = 0;
const SENT_BYTES = 1;
const SENT_REQUESTS = 2;
const SENT_REPLIES = 3;
const DROPPED = 4;
const DUPLICATED = 5;
const DELIVERED = 0;
const DELIVERED_BYTES = 1;
const DELIVERED_REQUESTS = 2;
const DELIVERED_REPLIES = 3;
const REFUSED = 4;
const DELIVERED_REPLY_BYTES = 5;

/** The traffic counters of one link, or their sum over several links. */
export interface LinkCounters {
  /** All messages sent, including those that were lost. */
  readonly sent: number;
  readonly sentBytes: number;
  readonly sentRequests: number;
  readonly sentReplies: number;
  /** Messages lost at the sender, either at random or because the link was down. */
  readonly dropped: number;
  readonly duplicated: number;
  /** Messages put in the receiver's mailbox, including duplicates. */
  readonly delivered: number;
  readonly deliveredBytes: number;
  readonly deliveredRequests: number;
  readonly deliveredReplies: number;
  readonly deliveredReplyBytes: number;
  /**
   * Messages lost at the receiver: the link was cut in flight, or the receiver did not take them.
   */
  readonly refused: number;
}

/** The role of a message in a request and reply, for the counters. */
export type RpcKind = 'none' | 'request' | 'reply';

/** @internal */
export class LinkTable {
  readonly capacity: number;
  readonly #state: Int32Array;
  readonly #settings: Int32Array;
  readonly #sender: Float64Array;
  readonly #receiver: Float64Array;

  /** `buffer` must be `LinkTable.bytes(capacity)` long and start out zeroed. */
  constructor(buffer: ArrayBuffer | SharedArrayBuffer, capacity: number) {
    if (buffer.byteLength !== LinkTable.bytes(capacity)) {
      throw new RangeError(
        `a link table of ${capacity} actors needs ${LinkTable.bytes(capacity)} B`,
      );
    }
    const links = capacity * capacity;
    this.capacity = capacity;
    this.#sender = new Float64Array(buffer, 0, links * COUNTERS);
    this.#receiver = new Float64Array(buffer, links * COUNTERS * 8, links * COUNTERS);
    this.#settings = new Int32Array(buffer, links * COUNTERS * 16, links * SETTINGS);
    this.#state = new Int32Array(buffer, links * (COUNTERS * 16 + SETTINGS * 4), links);
  }

  /** The size of the buffer for `capacity` slots. */
  static bytes(capacity: number): number {
    return capacity * capacity * (COUNTERS * 16 + SETTINGS * 4 + 4);
  }

  /** Whether the link is up and has no faults, which is the fast path. */
  isPlain(from: number, to: number): boolean {
    return ((this.#state[this.#link(from, to)] as number) & ~WRITTEN) === 0;
  }

  isUp(from: number, to: number): boolean {
    return ((this.#state[this.#link(from, to)] as number) & DOWN) === 0;
  }

  /** Whether the caller is notified of a lost message, as on the labs' network. */
  reportsLoss(from: number, to: number): boolean {
    return ((this.#state[this.#link(from, to)] as number) & LAB) !== 0;
  }

  /** Sets or clears one reason for being down. */
  setDown(from: number, to: number, reason: number, isDown: boolean): void {
    const link = this.#checkedLink(from, to);
    const state = this.#state[link] as number;
    const next = isDown ? state | reason : state & ~reason;
    if (next !== state) this.#state[link] = next;
  }

  get(from: number, to: number): LinkSettings {
    const row = this.#checkedLink(from, to) * SETTINGS;
    const at = (field: number): number => this.#settings[row + field] as number;
    return {
      dropPpm: at(DROP),
      duplicatePpm: at(DUPLICATE),
      duplicateSpreadMicros: at(DUPLICATE_SPREAD),
      delay: decodeDelay(at(DELAY_KIND), at(DELAY_MIN), at(DELAY_MEAN), at(DELAY_MAX)),
      tailPpm: at(TAIL),
      tailMicros: at(TAIL_MICROS),
      reorder: at(REORDER) === 1,
      bytesPerSecond: at(BANDWIDTH),
      lab: decodeLab(at(LAB_SWITCHES)),
    };
  }

  /** Replaces a link's settings but not whether it is up. Throws on a value out of range. */
  set(from: number, to: number, settings: LinkSettings): void {
    this.#checkedLink(from, to);
    this.setAmong([from], [to], settings);
  }

  /** Applies `set` to every link from one of `fromIds` to one of `toIds`. */
  setAmong(fromIds: readonly number[], toIds: readonly number[], settings: LinkSettings): void {
    const row = encodeSettings(settings);
    const faults = (isPlain(settings) ? 0 : FAULTY) | (settings.lab === undefined ? 0 : LAB);
    for (const from of fromIds) {
      for (const to of toIds) {
        const link = this.#link(from, to);
        const state = this.#state[link] as number;
        if ((state & WRITTEN) === 0 && settings === PLAIN_LINK) continue;
        this.#settings.set(row, link * SETTINGS);
        this.#state[link] = (state & DOWN) | WRITTEN | faults;
      }
    }
  }

  countSent(from: number, to: number, sizeBytes: number, rpc: RpcKind): void {
    const sender = this.#sender;
    const row = this.#ownRow(sender, from, to);
    (sender[row + SENT] as number)++;
    (sender[row + SENT_BYTES] as number) += sizeBytes;
    if (rpc === 'request') (sender[row + SENT_REQUESTS] as number)++;
    else if (rpc === 'reply') (sender[row + SENT_REPLIES] as number)++;
  }

  countDropped(from: number, to: number): void {
    (this.#sender[this.#ownRow(this.#sender, from, to) + DROPPED] as number)++;
  }

  countDuplicated(from: number, to: number): void {
    (this.#sender[this.#ownRow(this.#sender, from, to) + DUPLICATED] as number)++;
  }

  countDelivered(from: number, to: number, sizeBytes: number, rpc: RpcKind): void {
    const receiver = this.#receiver;
    const row = this.#ownRow(receiver, to, from);
    (receiver[row + DELIVERED] as number)++;
    (receiver[row + DELIVERED_BYTES] as number) += sizeBytes;
    if (rpc === 'request') {
      (receiver[row + DELIVERED_REQUESTS] as number)++;
    } else if (rpc === 'reply') {
      (receiver[row + DELIVERED_REPLIES] as number)++;
      (receiver[row + DELIVERED_REPLY_BYTES] as number) += sizeBytes;
    }
  }

  countRefused(from: number, to: number): void {
    (this.#receiver[this.#ownRow(this.#receiver, to, from) + REFUSED] as number)++;
  }

  /** The number of messages sent on this link, which selects the next message's random values. */
  sentCount(from: number, to: number): number {
    const row = this.#link(from, to) * COUNTERS;
    return this.#sender[row + OWNER] === ownerOf(from, to) ? (this.#sender[row] as number) : 0;
  }

  counters(from: number, to: number): LinkCounters {
    this.#checkedLink(from, to);
    return this.sum([from], [to]);
  }

  /**
   * Sums the counters of every link from one of `fromIds` to one of `toIds`. There may be a million
   * links, so rows are read in memory order. For an unused row, only the `OWNER` field is read.
   */
  sum(fromIds: readonly number[], toIds: readonly number[]): LinkCounters {
    const sent = this.#sumRows(this.#sender, fromIds, toIds);
    const received = this.#sumRows(this.#receiver, toIds, fromIds);
    return countersOf(sent, received);
  }

  #sumRows(counters: Float64Array, mine: readonly number[], others: readonly number[]) {
    const sums = new Float64Array(OWNER);
    for (const id of mine) {
      for (const other of others) {
        const row = this.#link(id, other) * COUNTERS;
        if (counters[row + OWNER] !== ownerOf(id, other)) continue;
        for (let field = 0; field < OWNER; field++) {
          (sums[field] as number) += counters[row + field] as number;
        }
      }
    }
    return sums;
  }

  /**
   * Returns a link's counter row, reset if it belonged to other ids. Only its writer may call this.
   */
  #ownRow(counters: Float64Array, mine: number, others: number): number {
    const row = ((mine & SLOT_MASK) * this.capacity + (others & SLOT_MASK)) * COUNTERS;
    const owner = ownerOf(mine, others);
    if (counters[row + OWNER] !== owner) {
      counters.fill(0, row, row + OWNER);
      counters[row + OWNER] = owner;
    }
    return row;
  }

  #link(from: number, to: number): number {
    return (from & SLOT_MASK) * this.capacity + (to & SLOT_MASK);
  }

  #checkedLink(from: number, to: number): number {
    if (!(slotOf(from) < this.capacity && slotOf(to) < this.capacity)) {
      throw new RangeError(`link ${from}→${to}: ids must be below ${this.capacity}`);
    }
    return this.#link(from, to);
  }
}

function countersOf(sent: Float64Array, received: Float64Array): LinkCounters {
  return {
    sent: sent[SENT] as number,
    sentBytes: sent[SENT_BYTES] as number,
    sentRequests: sent[SENT_REQUESTS] as number,
    sentReplies: sent[SENT_REPLIES] as number,
    dropped: sent[DROPPED] as number,
    duplicated: sent[DUPLICATED] as number,
    delivered: received[DELIVERED] as number,
    deliveredBytes: received[DELIVERED_BYTES] as number,
    deliveredRequests: received[DELIVERED_REQUESTS] as number,
    deliveredReplies: received[DELIVERED_REPLIES] as number,
    deliveredReplyBytes: received[DELIVERED_REPLY_BYTES] as number,
    refused: received[REFUSED] as number,
  };
}

function ownerOf(mine: number, others: number): number {
  return (mine >>> SLOT_BITS) * GENERATIONS + (others >>> SLOT_BITS);
}

function encodeSettings(settings: LinkSettings): Int32Array {
  check(settings);
  const [kind, min, mean, max] = encodeDelay(settings.delay);
  const row = new Int32Array(SETTINGS);
  row[DROP] = settings.dropPpm;
  row[DUPLICATE] = settings.duplicatePpm;
  row[DUPLICATE_SPREAD] = settings.duplicateSpreadMicros;
  row[DELAY_KIND] = kind;
  row[DELAY_MIN] = min;
  row[DELAY_MEAN] = mean;
  row[DELAY_MAX] = max;
  row[TAIL] = settings.tailPpm;
  row[TAIL_MICROS] = settings.tailMicros;
  row[REORDER] = settings.reorder ? 1 : 0;
  row[BANDWIDTH] = settings.bytesPerSecond;
  row[LAB_SWITCHES] = encodeLab(settings.lab);
  return row;
}

function encodeDelay(delay: Delay): [kind: number, min: number, mean: number, max: number] {
  const kind = DELAY_KINDS.indexOf(delay.kind);
  switch (delay.kind) {
    case 'none':
      return [kind, 0, 0, 0];
    case 'constant':
      return [kind, delay.micros, 0, 0];
    case 'uniform':
      return [kind, delay.minMicros, 0, delay.maxMicros];
    case 'exponential':
      return [kind, delay.minMicros, delay.meanMicros, delay.maxMicros];
  }
}

function decodeDelay(kind: number, min: number, mean: number, max: number): Delay {
  switch (DELAY_KINDS[kind]) {
    case 'constant':
      return { kind: 'constant', micros: min };
    case 'uniform':
      return { kind: 'uniform', minMicros: min, maxMicros: max };
    case 'exponential':
      return { kind: 'exponential', minMicros: min, meanMicros: mean, maxMicros: max };
    default:
      return PLAIN_LINK.delay;
  }
}

function encodeLab(lab: LabSettings | undefined): number {
  if (lab === undefined) return 0;
  return 8 | (lab.unreliable ? 1 : 0) | (lab.longReordering ? 2 : 0) | (lab.longDelays ? 4 : 0);
}

function decodeLab(switches: number): LabSettings | undefined {
  if (switches === 0) return undefined;
  return {
    unreliable: (switches & 1) !== 0,
    longReordering: (switches & 2) !== 0,
    longDelays: (switches & 4) !== 0,
  };
}

function isPlain(settings: LinkSettings): boolean {
  return (
    settings.dropPpm === 0 &&
    settings.duplicatePpm === 0 &&
    settings.delay.kind === 'none' &&
    settings.tailPpm === 0 &&
    settings.bytesPerSecond === 0 &&
    settings.lab === undefined
  );
}

function check(settings: LinkSettings): void {
  const [, min, mean, max] = encodeDelay(settings.delay);
  inRange('dropPpm', settings.dropPpm, 1_000_000);
  inRange('duplicatePpm', settings.duplicatePpm, 1_000_000);
  inRange('tailPpm', settings.tailPpm, 1_000_000);
  inRange('tailMicros', settings.tailMicros);
  inRange('duplicateSpreadMicros', settings.duplicateSpreadMicros);
  inRange('bytesPerSecond', settings.bytesPerSecond);
  for (const micros of [min, mean, max]) inRange('delay', micros);
  if (settings.delay.kind === 'uniform' || settings.delay.kind === 'exponential') {
    inRange('delay.minMicros', min, max);
  }
}

function inRange(name: string, value: number, limit = 2 ** 31 - 1): void {
  if (!Number.isInteger(value) || value < 0 || value > limit) {
    throw new RangeError(`${name} must be a whole number of 0 … ${limit}, not ${value}`);
  }
}
