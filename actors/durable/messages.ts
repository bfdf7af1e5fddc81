/**
 * The envelope of a message between instances, and the order of an inbox. From cluster version 3, a
 * body starts with `HEADER`, its kind, the sending shard and the time of sending. A body without
 * an envelope passes through these functions unchanged.
 */

import { limit } from '../../machines/limits.js';
import { HEADER, type Transfer } from './protocol.js';

const KINDS = { plain: `${HEADER}m`, creating: `${HEADER}c`, pinned: `${HEADER}p` };
const SOURCE_AT = KINDS.plain.length;
const TIME_AT = SOURCE_AT + 4;
const PAYLOAD_AT = TIME_AT + 14;

/** The inbox in a view ends with the message that reaches this size. */
export const VIEW_INBOX_BYTES = limit('durable.viewInboxBytes', 16 * 1024, [1, 128]);

/** The shard `from` sets the time when it commits the message. */
export function withEnvelope(payload: string, from: number, creates: boolean): string {
  const source = from.toString(16).padStart(TIME_AT - SOURCE_AT, '0');
  return (KINDS[creates ? 'creating' : 'plain'] + source).padEnd(PAYLOAD_AT, '0') + payload;
}

/**
 * Marks a message that only one incarnation of its recipient accepts. Hosts and shards of cluster
 * version 6 treat such a message as a plain one.
 */
export function pinned(body: string): string {
  return KINDS.pinned + body.slice(SOURCE_AT);
}

export function isPinned(body: string): boolean {
  return body.startsWith(KINDS.pinned);
}

export function payloadOf(body: string): string {
  return body.startsWith(HEADER) ? body.slice(PAYLOAD_AT) : body;
}

export function createsRecipient(body: string): boolean {
  return body.startsWith(KINDS.creating);
}

/** Infinity without an envelope, so that such a message follows all due timers. */
export function sentMicrosOf(body: string): number {
  if (!body.startsWith(HEADER)) return Infinity;
  return Number.parseInt(body.slice(TIME_AT, PAYLOAD_AT), 16) || 0;
}

export function withTime(body: string, micros: number): string {
  if (!body.startsWith(HEADER)) return body;
  const time = Math.max(0, Math.floor(micros)).toString(16);
  return body.slice(0, TIME_AT) + time.padStart(PAYLOAD_AT - TIME_AT, '0') + body.slice(PAYLOAD_AT);
}

/**
 * Each shard has its own clock, so a message travels with its age. The source calls this function
 * to convert times to ages, and the destination calls it to convert ages to times.
 */
export function convertTimes(transfer: Transfer, nowMicros: number): Transfer {
  if (transfer.from === transfer.to) return transfer;
  const messages = transfer.messages.map((it) => {
    return { ...it, body: withTime(it.body, nowMicros - sentMicrosOf(it.body)) };
  });
  return { ...transfer, messages };
}

/**
 * Adds messages from one shard by time. None overtakes another message from that shard, or one that
 * was sent by `fixedMicros`.
 */
export function mergeByTime(
  inbox: readonly string[],
  added: readonly string[],
  fixedMicros: number,
): readonly string[] {
  const source = added[0]?.slice(SOURCE_AT, TIME_AT);
  const isFixed = (it: string): boolean =>
    !it.startsWith(HEADER) ||
    it.slice(SOURCE_AT, TIME_AT) === source ||
    sentMicrosOf(it) <= fixedMicros;
  let at = inbox.findLastIndex(isFixed) + 1;
  const merged = inbox.slice(0, at);
  for (const body of added) {
    while (at < inbox.length && sentMicrosOf(inbox[at] as string) <= sentMicrosOf(body)) {
      merged.push(inbox[at++] as string);
    }
    merged.push(body);
  }
  return merged.concat(inbox.slice(at));
}

/** Whether the shard may hold more messages than this inbox of a view. */
export function isTruncated(inbox: readonly string[]): boolean {
  return inbox.reduce((sum, body) => sum + body.length, 0) >= VIEW_INBOX_BYTES();
}
