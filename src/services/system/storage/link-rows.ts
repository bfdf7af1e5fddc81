/**
 * The rows in which an actor or a partition stores its links and calls. A key is
 * `KIND NUMBER NAME`, with the kind as one character. `NAME` is the router's name of the other end,
 * unless stated otherwise.
 */
import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import type { Address } from '../../../../actors/ports.js';
import type { Failure } from '../../../runtime/host/failure.js';
import { decodeStructured, encodeStructured } from '../../../runtime/structured/structured.js';
import type { LinkMessage } from '../messaging/frames.js';
import { LOSSLESS } from '../messaging/messages.js';
import { HISTORY, IDEMPOTENCY_KEY, LINK_KEY, type Row, type RowKey } from './rows.js';

export const ROW = {
  /** A packet of `frames.ts` that has no acknowledgment. The number is its first message's. */
  packet: '>',
  /** The number of the last message to a receiver, and 1 if it was given up. A packet is newer. */
  sent: '=',
  /** The number of the last message from a sender whose step is stored. */
  position: '<',
  /** A `KeptMessage` that waits for its member, whose address is the name. */
  held: '?',
  /** A `Letter`. It has no name. */
  letter: '!',
  /** The attempt of `poison-guard.ts`. The name is that of a sender, or a member's address. */
  attempt: '~',
  /** The numbers of calls and their replies; see `calls/call-log.ts`. */
  calls: 'c',
  /** A key of `calls/idempotency-keys.ts`, whose token is the name. */
  key: IDEMPOTENCY_KEY,
  /** The `StoredCode` of `families/stored-members.ts`. It has no name. From cluster version 8. */
  code: 'v',
  /** A part of the history of the actor or member with this name; see `history-rows.ts`. */
  history: HISTORY,
} as const;

type RowKind = (typeof ROW)[keyof typeof ROW];

/** A waiting message takes about this much memory in addition to its row. */
export const ROW_OVERHEAD_BYTES = 256;

export interface KeptMessage extends LinkMessage {
  /** The router's names of its two ends. */
  readonly from: Address;
  readonly to: Address;
}

export interface Letter extends KeptMessage {
  readonly error: Failure;
  readonly createdMs: number;
  /** The message never had a member to go to, so a retry may create one if the message may. */
  readonly mayCreate: boolean;
}

export interface LinkRow {
  readonly number: number;
  readonly name: Address;
  readonly value: Uint8Array;
}

export function rowKey(kind: RowKind, name: Address, number = 0): RowKey {
  return `${LINK_KEY}${kind}${number} ${name}`;
}

/** Returns the rows of one kind, sorted by their numbers. */
export function rowsOf(kind: RowKind, rows: Iterable<Row>): LinkRow[] {
  const found: LinkRow[] = [];
  for (const [key, value] of rows) {
    if (!key.startsWith(LINK_KEY + kind)) continue;
    const end = key.indexOf(' ', 2);
    const number = Number(key.slice(2, end));
    found.push({ number, name: key.slice(end + 1), value });
  }
  return found.sort((a, b) => a.number - b.number);
}

/** Whether a key has the form of `rowKey`. */
export function isRowOfLinks(key: RowKey): boolean {
  return /^ [>=<?!~ckvh]\d+ /.test(key);
}

/** Whether the row has messages, whose loss the user would notice. */
export function hasMessages(key: RowKey): boolean {
  return [ROW.packet, ROW.held, ROW.letter].some((kind) => key.startsWith(LINK_KEY + kind));
}

export function encodeNumbers(...numbers: number[]): Uint8Array {
  const writer = new ByteWriter(8 * numbers.length);
  for (const number of numbers) writer.number(number);
  return writer.finish();
}

/** Reads one of the numbers of `encodeNumbers`. */
export function numberAt(value: Uint8Array, index = 0): number {
  return new ByteReader(value.subarray(8 * index)).number();
}

export function encodeKept(message: KeptMessage | Letter): Uint8Array {
  return encodeStructured(message, LOSSLESS);
}

export function decodeKept<T extends KeptMessage>(value: Uint8Array): T {
  return decodeStructured(value) as T;
}
