/**
 * Remembers which numbered calls a persistent driver has taken, and the replies that have not left
 * yet. Both are one row, which is a part of each write that follows a change. Calls that change no
 * state therefore cause no write, and run again if a crash loses their replies.
 */
import { decodeCopying, encode } from '../../../../actors/codec/positional.js';
import type { Address, Outgoing } from '../../../../actors/ports.js';
import type { CallNumbers } from '../messaging/call-header.js';
import { STORED_MESSAGE_BYTES_MAX } from '../messaging/messages.js';
import { ROW, rowKey, rowsOf } from '../storage/link-rows.js';
import type { Row } from '../storage/rows.js';

export const CALLS_ROW = rowKey(ROW.calls, '');
/** A reply takes about this much in the row, in addition to its payload. */
const REPLY_OVERHEAD_BYTES = 160;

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

type StoredCaller = [name: Address, id: number, floor: number, taken: number[]];
/** A refusal is no reply for the router, so it has no correlation. */
type StoredReply = [to: Address, correlation: number | null, payload: Uint8Array];

export class CallLog {
  /** The replies that the last incarnation may not have sent. */
  readonly loadedReplies: Outgoing[] = [];
  /** By the router's name of the caller. */
  readonly #callers = new Map<Address, CallerState>();
  /** The replies that wait for the disk. The first `#sentCount` of them have left. */
  #replies: Outgoing[] = [];
  #sentCount = 0;
  #hasChanged = false;

  constructor(rows: readonly Row[]) {
    for (const { value } of rowsOf(ROW.calls, rows)) {
      const [callers, replies] = decodeCopying(value) as [StoredCaller[], StoredReply[]];
      for (const [name, id, floor, taken] of callers) {
        this.#callers.set(name, { id, floor, taken, isInOrder: false });
      }
      for (const [to, correlation, payload] of replies) {
        const reply = correlation !== null && ({ rpc: 'reply', correlation } as const);
        this.loadedReplies.push({ to, kind: 'custom', payload, ...reply });
      }
      this.#hasChanged = replies.length > 0;
    }
  }

  /**
   * Notes that a call has arrived. `early` means that a restart may have lost older calls, which
   * must come first.
   */
  take(from: Address, { caller: id, number, floor }: CallNumbers): 'new' | 'repeated' | 'early' {
    let caller = this.#callers.get(from);
    if (caller?.id !== id) {
      caller = { id, floor, taken: [], isInOrder: false };
      this.#callers.set(from, caller);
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

  hasEnded(from: Address, { caller: id, number }: CallNumbers): boolean {
    const caller = this.#callers.get(from);
    return caller?.id !== id || number < caller.floor;
  }

  /** Call `replySent` for each of these, in the same order. */
  replyWaits(reply: Outgoing): void {
    this.#replies.push(reply);
    this.#hasChanged = true;
  }

  replySent(): void {
    if (++this.#sentCount < this.#replies.length) return;
    this.#replies = [];
    this.#sentCount = 0;
  }

  /** Returns the row's new value, or undefined if it has not changed. */
  takeChange(): Uint8Array | undefined {
    if (!this.#hasChanged) return undefined;
    this.#replies.splice(0, this.#sentCount);
    this.#sentCount = 0;
    const replies: StoredReply[] = [];
    let room = STORED_MESSAGE_BYTES_MAX;
    for (const { to, correlation = null, payload } of this.#replies) {
      // If a crash loses a reply that did not fit, its call times out.
      const bytes = payload.length + REPLY_OVERHEAD_BYTES;
      if (bytes > room) continue;
      room -= bytes;
      replies.push([to, correlation, payload as Uint8Array]);
    }
    // The next write removes these replies.
    this.#hasChanged = replies.length > 0;
    const callers = Array.from(this.#callers, ([name, { id, floor, taken }]): StoredCaller => {
      return [name, id, floor, taken];
    });
    return encode([callers, replies]);
  }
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
