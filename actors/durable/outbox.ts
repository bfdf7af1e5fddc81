/**
 * The messages that a shard's instances have sent and that their recipients' shards have not yet
 * confirmed. Each destination has one lane, whose messages have consecutive sequence numbers.
 */

import { limit } from '../../machines/limits.js';
import { amount, list, struct, type ValueOf } from '../codec/schema.js';
import { getOrAdd } from '../get-or-add.js';
import { convertTimes, withTime } from './messages.js';
import { MESSAGE, type Message, type PEEK, type ReplyOf, type Transfer } from './protocol.js';

export const LANE = struct({
  to: amount,
  /** The sequence number of the first message. */
  first: amount,
  /** When a host may claim the lane. */
  wakeMicros: amount,
  messages: list(MESSAGE),
});
type StoredLane = ValueOf<typeof LANE>;

interface Lane {
  readonly to: number;
  first: number;
  wakeMicros: number;
  readonly messages: Message[];
}

/** Above this size, calls that send messages are refused. */
export const OUTBOX_BYTES_MAX = limit('durable.outboxBytes', 16 * 1024 * 1024, [128, 1024]);
/** A transfer ends with the message that reaches this size. */
const TRANSFER_BYTES = limit('durable.transferBytes', 64 * 1024, [1, 512]);
const MESSAGE_BYTES = 96;

export class Outbox {
  readonly #lanes = new Map<number, Lane>();
  #sizeBytes = 0;

  constructor(lanes: readonly StoredLane[] = []) {
    for (const lane of lanes) {
      this.#lanes.set(lane.to, { ...lane, messages: [...lane.messages] });
      for (const message of lane.messages) this.#sizeBytes += bytesOf(message);
    }
  }

  get lanes(): readonly StoredLane[] {
    return [...this.#lanes.values()];
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get isFull(): boolean {
    return this.#sizeBytes >= OUTBOX_BYTES_MAX();
  }

  get wakeMicros(): number {
    return this.lanes.reduce((earliest, lane) => Math.min(earliest, lane.wakeMicros), Infinity);
  }

  add(given: Message, nowMicros: number): void {
    const message = { ...given, body: withTime(given.body, nowMicros) };
    const to = message.shard;
    const lane = getOrAdd(this.#lanes, to, () => ({ to, first: 0, wakeMicros: 0, messages: [] }));
    if (lane.messages.push(message) === 1) lane.wakeMicros = nowMicros;
    this.#sizeBytes += bytesOf(message);
  }

  /** Returns the first messages of each lane that is due, and postpones those lanes. */
  claim(from: number, nowMicros: number, untilMicros: number): readonly Transfer[] {
    const due = [...this.#lanes.values()].filter((lane) => lane.wakeMicros <= nowMicros);
    return due.map((lane) => {
      lane.wakeMicros = untilMicros;
      return this.peek(from, lane.to, 0, nowMicros).transfer;
    });
  }

  peek(from: number, to: number, next: number, nowMicros: number): ReplyOf<typeof PEEK> {
    const lane = this.#lanes.get(to) ?? { first: 0, messages: [] };
    const first = Math.max(next, lane.first);
    const messages = prefixOf(lane.messages.slice(first - lane.first), TRANSFER_BYTES(), bytesOf);
    const transfer = convertTimes({ from, to, first, messages }, nowMicros);
    return { transfer, end: lane.first + lane.messages.length, nowMicros };
  }

  /** Removes the messages before the sequence number `next`. */
  confirm(to: number, next: number, nowMicros: number): void {
    const lane = this.#lanes.get(to);
    if (lane === undefined || next <= lane.first) return;
    const confirmed = lane.messages.splice(0, next - lane.first);
    for (const message of confirmed) this.#sizeBytes -= bytesOf(message);
    lane.first += confirmed.length;
    lane.wakeMicros = lane.messages.length > 0 ? nowMicros : Infinity;
  }
}

function bytesOf({ key, body }: Message): number {
  return MESSAGE_BYTES + key.length + body.length;
}

/** The first items, up to and including the item that reaches `bytes`. */
export function prefixOf<T>(
  items: readonly T[],
  bytes: number,
  sizeOf: (item: T) => number,
): readonly T[] {
  let count = 0;
  for (let left = bytes; left > 0 && count < items.length; count++) {
    left -= sizeOf(items[count] as T);
  }
  return count === items.length ? items : items.slice(0, count);
}
