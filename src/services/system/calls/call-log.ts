/**
 * Remembers which numbered calls a persistent driver has taken, and the replies that have not left
 * yet. Each write that follows a change has a row with all numbers and its own replies. Calls that
 * change no state therefore cause no write, and run again if a crash loses their replies.
 *
 * In a cluster, a reply that has left the driver may still be lost with its server. Its row
 * therefore stays until a later call of the same caller shows that the call has ended.
 */
import { decodeCopying, encode } from '../../../../actors/codec/positional.js';
import type { Address, Outgoing } from '../../../../actors/ports.js';
import {
  type CallerKey,
  type CallNumbers,
  callerKeyOf,
  slotOfCorrelation,
} from '../messaging/call-header.js';
import { decodeMessage, type Refusal, STORED_MESSAGE_BYTES_MAX } from '../messaging/messages.js';
import { ROW, rowKey, rowsOf } from '../storage/link-rows.js';
import type { Row, RowKey } from '../storage/rows.js';

/** A reply takes about this much in the row, in addition to its payload. */
const REPLY_OVERHEAD_BYTES = 160;
/**
 * One slow call keeps all later replies to its caller stored. A row is removed anyway once this
 * many newer ones exist. If a failover then loses one of its replies, that call times out.
 */
const ROWS_MAX = 64;

interface CallerState {
  readonly id: number;
  /** All lower numbers have ended. */
  floor: number;
  /**
   * The numbers of the calls that were taken, as pairs of a first and a last one, in ascending
   * order. Only a call that has not arrived leaves a gap.
   */
  readonly taken: number[];
  /** Whether this incarnation has received the caller's oldest pending call. */
  isInOrder: boolean;
}

type StoredCaller = [key: CallerKey, id: number, floor: number, taken: number[]];
/** A refusal is no reply for the router, so it has no correlation. */
type StoredReply = [to: Address, correlation: number | null, payload: Uint8Array];

/** `version` grows with each write, so that a start finds the newest numbers. */
type StoredRow = [version: number, callers: StoredCaller[], replies: StoredReply[]];

interface CallRow {
  readonly key: RowKey;
  /** The row is needed until this many replies are delivered. */
  readonly end: number;
  /** In a cluster, the callers of its replies, each with its last call at the time of the write. */
  readonly callers: readonly (readonly [caller: CallerState, last: number])[];
}

export class CallLog {
  /** The replies that the last incarnation may not have sent. */
  readonly loadedReplies: Outgoing[] = [];
  readonly #isReplicated: boolean;
  readonly #callers = new Map<CallerKey, CallerState>();
  /** The replies that wait for the disk, and are in no row yet. */
  #unstored: Outgoing[] = [];
  /** How many replies have waited so far, and how many of those have left. */
  #waitedCount = 0;
  #sentCount = 0;
  /**
   * In a cluster, a reply counts as delivered only once a later write is committed. That is the
   * only protection of a reply to a call that another driver has taken.
   */
  #deliveredCount = 0;
  /** Oldest first. */
  #rows: CallRow[] = [];
  #version = 0;
  #hasChanged = false;

  constructor(rows: readonly Row[], { isReplicated }: { readonly isReplicated: boolean }) {
    this.#isReplicated = isReplicated;
    const stored = rowsOf(ROW.calls, rows).map(({ number, value }) => {
      return { key: rowKey(ROW.calls, '', number), row: decodeCopying(value) as StoredRow };
    });
    stored.sort((a, b) => a.row[0] - b.row[0]);
    const [version = 0, callers = []] = stored.at(-1)?.row ?? [];
    this.#version = version;
    for (const [name, id, floor, taken] of callers) {
      this.#callers.set(name, { id, floor, taken, isInOrder: false });
    }
    for (const { key, row } of stored)
      this.#rows.push({ key, end: Number(isReplicated), callers: this.#callersOf(row) });
    for (const [to, correlation, payload] of stored.flatMap(({ row }) => row[2])) {
      const reply = correlation !== null && ({ rpc: 'reply', correlation } as const);
      this.loadedReplies.push({ to, kind: 'custom', payload, ...reply });
    }
  }

  /**
   * Notes that a call has arrived. `early` means that a restart may have lost older calls, which
   * must come first.
   */
  take(from: Address, numbers: CallNumbers): 'new' | 'repeated' | 'early' {
    const { caller: id, number, floor } = numbers;
    const key = callerKeyOf(from, numbers);
    let caller = this.#callers.get(key);
    if (caller?.id !== id) {
      // The calls of the server's earlier process have all ended.
      if (caller !== undefined) caller.floor = Infinity;
      caller = { id, floor, taken: [], isInOrder: false };
      this.#callers.set(key, caller);
    }
    caller.isInOrder ||= number === floor;
    if (!caller.isInOrder) return 'early';
    const { taken } = caller;
    caller.floor = Math.max(caller.floor, floor);
    while (taken.length > 2 && (taken[1] as number) < caller.floor) taken.splice(0, 2);
    if (number < caller.floor || !addNumber(taken, number)) return 'repeated';
    this.#hasChanged = true;
    return 'new';
  }

  isInOrder(from: Address): boolean {
    return this.#callers.get(from)?.isInOrder === true;
  }

  hasEnded(from: Address, numbers: CallNumbers): boolean {
    const caller = this.#callers.get(callerKeyOf(from, numbers));
    return caller?.id !== numbers.caller || numbers.number < caller.floor;
  }

  /** Call `replySent` for each of these, in the same order. */
  replyWaits(reply: Outgoing): void {
    this.#unstored.push(reply);
    this.#waitedCount++;
    this.#hasChanged = true;
  }

  replySent(): void {
    // A reply that has waited only for an earlier write needs no row.
    if (++this.#sentCount === this.#waitedCount) this.#unstored.length = 0;
  }

  /**
   * Adds the changes to a write. The new row replaces one whose replies are delivered. In a
   * cluster, call the returned function once the write is committed.
   */
  store(setRow: (key: RowKey, value: Uint8Array | undefined) => void): (() => void) | undefined {
    if (!this.#hasChanged) return undefined;
    const sentCount = this.#sentCount;
    const delivered = this.#isReplicated ? this.#deliveredCount : sentCount;
    const needless: RowKey[] = [];
    this.#rows = this.#rows.filter(({ key, end, callers }, at, { length }) => {
      const isAwaited =
        length - at < ROWS_MAX && callers.some(([{ floor }, last]) => floor <= last);
      if (isAwaited || end > delivered) return true;
      needless.push(key);
      return false;
    });
    const version = ++this.#version;
    const key = needless.pop() ?? rowKey(ROW.calls, '', version);
    for (const other of needless) setRow(other, undefined);
    const replies = storedReplies(this.#unstored);
    const callers = Array.from(this.#callers, ([name, { id, floor, taken }]): StoredCaller => {
      return [name, id, floor, taken];
    });
    const row: StoredRow = [version, callers, replies];
    this.#unstored = [];
    this.#rows.push({ key, end: this.#waitedCount, callers: this.#callersOf(row) });
    // On a single server, the next write removes these replies.
    this.#hasChanged = !this.#isReplicated && (replies.length > 0 || this.#rows.length > 1);
    setRow(key, encode(row));
    return () => {
      this.#deliveredCount = sentCount;
    };
  }

  #callersOf([, callers, replies]: StoredRow): CallRow['callers'] {
    if (!this.#isReplicated) return [];
    const slots = new Set<CallerKey>(replies.map(slotOfReply));
    return callers.flatMap(([key, id, , taken]) => {
      const caller = this.#callers.get(key);
      return slots.has(key) && caller?.id === id ? [[caller, taken.at(-1) ?? 0] as const] : [];
    });
  }
}

function slotOfReply([, correlation, payload]: StoredReply): number {
  if (correlation !== null) return slotOfCorrelation(correlation);
  return slotOfCorrelation(
    (decodeMessage(payload)?.event as Refusal | undefined)?.correlation ?? 0,
  );
}

/** If a crash loses a reply that did not fit into the row, its call times out. */
function storedReplies(replies: readonly Outgoing[]): StoredReply[] {
  const stored: StoredReply[] = [];
  let freeBytes = STORED_MESSAGE_BYTES_MAX;
  for (const { to, correlation = null, payload } of replies) {
    const bytes = payload.length + REPLY_OVERHEAD_BYTES;
    if (bytes > freeBytes) continue;
    freeBytes -= bytes;
    stored.push([to, correlation, payload as Uint8Array]);
  }
  return stored;
}

/** Returns false if the ranges have the number already. */
function addNumber(ranges: number[], number: number): boolean {
  let end = ranges.length;
  while (end > 0 && (ranges[end - 2] as number) > number) end -= 2;
  const lastBefore = ranges[end - 1] ?? -1;
  if (number <= lastBefore) return false;
  if (number === lastBefore + 1) ranges[end - 1] = number;
  else ranges.splice(end, 0, number, number);
  return true;
}
