/**
 * Remembers which numbered calls a persistent driver has taken, and the replies that have not left
 * yet. Each write that follows a change has a row with all numbers and its own replies. Calls that
 * change no state therefore cause no write, and run again if a crash loses their replies.
 *
 * There may be thousands of remote callers, so the numbers of each one have a row of their own. The
 * driver deletes that row once the caller has left the `CallerTable`.
 */
import { decodeCopying, encode } from '../../../../actors/codec/positional.js';
import type { Address, Outgoing } from '../../../../actors/ports.js';
import { assert } from '../../../../machines/assert.js';
import { limit } from '../../../../machines/limits.js';
import { type CallerKey, type CallNumbers, callerKeyOf } from '../messaging/call-header.js';
import type { CallerTable } from '../messaging/caller-table.js';
import { STORED_MESSAGE_BYTES_MAX } from '../messaging/messages.js';
import { ROW, rowKey, rowsOf } from '../storage/link-rows.js';
import type { Row, RowKey } from '../storage/rows.js';
import {
  isForRemoteCaller,
  REPLY_OVERHEAD_BYTES,
  type ReplyReceipts,
  UnconfirmedReplies,
} from './unconfirmed-replies.js';

/** An idle driver writes only to delete more than this much of replies. */
const IDLE_REPLY_BYTES_MAX = limit('system.idleReplyBytes', 64 * 1024, [1, 256]);

/** The name in the key of a remote caller's row. The number in that key is the negated id. */
const REMOTE = 'caller';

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
type StoredRemoteCaller = [floor: number, taken: number[]];
/** A refusal is no reply for the router, so it has no correlation. */
type StoredReply = [to: Address, correlation: number | null, payload: Uint8Array];

/** `version` grows with each write, so that a start finds the newest numbers. */
type StoredRow = [version: number, callers: StoredCaller[], replies: StoredReply[]];

interface LoggedRow {
  readonly key: RowKey;
  /** The row is needed until this many replies have left the driver. */
  readonly end: number;
  /** The size of the row's replies. */
  readonly bytes: number;
  readonly hasRemoteReply: boolean;
  /** Empty once they have left. */
  replies: readonly Outgoing[];
  /** The number of servers and remote callers that may lack one of the replies that have left. */
  holds: number;
}

export class CallLog {
  /** The replies that the last incarnation may not have sent. */
  readonly loadedReplies: Outgoing[] = [];
  readonly #callers = new Map<CallerKey, CallerState>();
  readonly #remoteCallers = new Map<CallerKey, CallerState>();
  /** The ids of the remote callers whose rows the next write replaces or deletes. */
  readonly #changedCallers = new Set<number>();
  readonly #table: CallerTable | undefined;
  readonly #isReplicated: boolean;
  readonly #unconfirmed: UnconfirmedReplies<LoggedRow>;
  /** The replies that wait for the disk, and are in no row yet. */
  #unstored: Outgoing[] = [];
  /** How many replies have waited so far, and how many of those have left. */
  #waitedCount = 0;
  #sentCount = 0;
  /** The rows whose replies may not have left, oldest first. */
  readonly #rows: LoggedRow[] = [];
  /** The rows that the next write deletes or replaces. */
  readonly #needless: LoggedRow[] = [];
  /** The size of the replies in all rows. */
  #replyBytes = 0;
  /** The number of rows with a reply to a remote caller. */
  #remoteRowCount = 0;
  #version = 0;
  #hasChanged = false;

  constructor(rows: readonly Row[], receipts: ReplyReceipts | undefined, table?: CallerTable) {
    this.#table = table;
    this.#isReplicated = receipts !== undefined;
    this.#unconfirmed = new UnconfirmedReplies(receipts, table);
    const byName = Map.groupBy(rowsOf(ROW.calls, rows), ({ name }) => name);
    for (const { number, value } of byName.get(REMOTE) ?? []) {
      const [floor, taken] = decodeCopying(value) as StoredRemoteCaller;
      this.#remoteCallers.set(-number, { id: -number, floor, taken, isInOrder: false });
    }
    const stored = (byName.get('') ?? []).map(({ number, value }) => {
      return { key: rowKey(ROW.calls, '', number), row: decodeCopying(value) as StoredRow };
    });
    stored.sort((a, b) => a.row[0] - b.row[0]);
    const [version = 0, callers = []] = stored.at(-1)?.row ?? [];
    this.#version = version;
    for (const [name, id, floor, taken] of callers) {
      this.#callers.set(name, { id, floor, taken, isInOrder: false });
    }
    for (const { key, row } of stored) {
      const replies = row[2].map(([to, correlation, payload]): Outgoing => {
        const reply = correlation !== null && ({ rpc: 'reply', correlation } as const);
        return { to, kind: 'custom', payload, ...reply };
      });
      for (const reply of replies) this.loadedReplies.push(reply);
      this.#addRow(key, replies);
    }
  }

  /** Whether an idle driver must look for rows that it can delete. */
  get needsCleanup(): boolean {
    const remoteCount = this.#remoteCallers.size + this.#changedCallers.size + this.#remoteRowCount;
    return remoteCount > 0 || this.#hasLargeReplies();
  }

  /** Whether the stored replies take enough of a cluster's memory to be worth a write. */
  #hasLargeReplies(): boolean {
    return this.#isReplicated && this.#replyBytes > IDLE_REPLY_BYTES_MAX();
  }

  /** Returns the ids of the remote callers that have closed or expired. */
  forgetEndedCallers(): number[] {
    const ids = Array.from(this.#remoteCallers.values(), ({ id }) => id);
    const ended = ids.filter((id) => !this.#table?.has(id));
    for (const id of ended) {
      this.#remoteCallers.delete(id);
      this.#changedCallers.add(id);
    }
    return ended;
  }

  /** Returns true if a write would bring the deletion of rows closer. `store` then adds one. */
  prepareCleanup(): boolean {
    if (!this.needsCleanup) return false;
    this.#collectConfirmed();
    const isWorthWrite = ({ bytes, hasRemoteReply }: LoggedRow): boolean =>
      hasRemoteReply || (bytes > 0 && this.#hasLargeReplies());
    const rows = [...this.#rows, ...this.#needless];
    const helps = this.#changedCallers.size > 0 || rows.some(isWorthWrite);
    this.#hasChanged ||= helps;
    return helps;
  }

  /**
   * Notes that a call has arrived. `early` means that a restart may have lost older calls, which
   * must come first.
   */
  take(from: Address, numbers: CallNumbers): 'new' | 'repeated' | 'early' {
    const { caller: id, number, floor } = numbers;
    assert(floor <= number, 'a call is not older than the oldest pending call');
    const key = callerKeyOf(from, numbers);
    // The numbers of a caller that has ended may be gone, so any of its calls may be a repeat.
    if (id < 0 && !this.#table?.has(id)) return 'repeated';
    const callers = this.#callersLike(id);
    let caller = callers.get(key);
    if (caller?.id !== id) {
      caller = { id, floor, taken: [], isInOrder: false };
      callers.set(key, caller);
    }
    caller.isInOrder ||= number === floor;
    if (!caller.isInOrder) return 'early';
    const { taken } = caller;
    caller.floor = Math.max(caller.floor, floor);
    while (taken.length > 2 && (taken[1] as number) < caller.floor) taken.splice(0, 2);
    if (number < caller.floor || !addNumber(taken, number)) return 'repeated';
    if (id < 0) this.#changedCallers.add(id);
    this.#hasChanged = true;
    return 'new';
  }

  isInOrder(from: Address): boolean {
    return this.#callers.get(from)?.isInOrder === true;
  }

  hasEnded(from: Address, numbers: CallNumbers): boolean {
    const caller = this.#callersLike(numbers.caller).get(callerKeyOf(from, numbers));
    return caller?.id !== numbers.caller || numbers.number < caller.floor;
  }

  /** Call `replySent` for each of these, in the same order. */
  replyWaits(reply: Outgoing): void {
    this.#unstored.push(reply);
    this.#waitedCount++;
    this.#hasChanged = true;
  }

  replySent(): void {
    assert(this.#sentCount < this.#waitedCount, 'only a reply that has waited is reported as sent');
    // A reply that has waited only for an earlier write needs no row.
    if (++this.#sentCount === this.#waitedCount) this.#unstored.length = 0;
  }

  /**
   * Adds the changes to a write. The new row replaces one whose replies are delivered. In a
   * cluster, call the returned function once the write is committed.
   */
  store(setRow: (key: RowKey, value: Uint8Array | undefined) => void): (() => void) | undefined {
    if (!this.#hasChanged) return undefined;
    const unsent = this.#rows.findIndex(({ end }) => end > this.#sentCount);
    const sentRows = this.#rows.splice(0, unsent < 0 ? this.#rows.length : unsent);
    if (!this.#isReplicated) this.#release(sentRows);
    this.#collectConfirmed();
    const needless = this.#needless.splice(0);
    for (const { bytes, hasRemoteReply } of needless) {
      this.#replyBytes -= bytes;
      if (hasRemoteReply) this.#remoteRowCount--;
    }
    this.#storeRemoteCallers(setRow);
    const version = ++this.#version;
    const key = needless.pop()?.key ?? rowKey(ROW.calls, '', version);
    for (const row of needless) setRow(row.key, undefined);
    const replies = storedReplies(this.#unstored);
    this.#addRow(key, this.#unstored);
    this.#unstored = [];
    // On a single server, the next write removes these replies.
    this.#hasChanged = !this.#isReplicated && (replies.length > 0 || this.#rows.length > 1);
    const callers = Array.from(this.#callers, ([name, { id, floor, taken }]): StoredCaller => {
      return [name, id, floor, taken];
    });
    setRow(key, encode([version, callers, replies] satisfies StoredRow));
    // The replies that were sent before a write have reached the relay once it is committed.
    return () => this.#release(sentRows);
  }

  #callersLike(id: number): Map<CallerKey, CallerState> {
    return id < 0 ? this.#remoteCallers : this.#callers;
  }

  #storeRemoteCallers(setRow: Parameters<CallLog['store']>[0]): void {
    if (this.#changedCallers.size === 0) return;
    for (const id of this.#changedCallers) {
      const caller = this.#remoteCallers.get(id);
      const value = caller && encode([caller.floor, caller.taken] satisfies StoredRemoteCaller);
      setRow(rowKey(ROW.calls, REMOTE, -id), value);
    }
    this.#changedCallers.clear();
  }

  #addRow(key: RowKey, replies: readonly Outgoing[]): void {
    const bytes = replies.reduce((sum, { payload }) => sum + payload.length, 0);
    const hasRemoteReply = replies.some(isForRemoteCaller);
    this.#rows.push({ key, end: this.#waitedCount, bytes, hasRemoteReply, replies, holds: 0 });
    if (hasRemoteReply) this.#remoteRowCount++;
    this.#replyBytes += bytes;
  }

  /** Called for rows whose replies have left. */
  #release(rows: readonly LoggedRow[]): void {
    for (const row of rows) {
      if (this.#isReplicated || row.hasRemoteReply)
        row.holds = this.#unconfirmed.add(row, row.replies);
      row.replies = [];
      if (row.holds === 0) this.#needless.push(row);
    }
  }

  #collectConfirmed(): void {
    for (const row of this.#unconfirmed.takeConfirmed()) {
      if (--row.holds === 0) this.#needless.push(row);
    }
  }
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
