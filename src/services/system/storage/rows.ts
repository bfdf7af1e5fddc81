/**
 * The log of a persistent actor or partition is a table. Each record sets or deletes one row, and
 * the last record of a key counts. The first byte of a record gives its type:
 *
 *     1 or 3   the state of a named actor: the whole record is that of `records.ts`
 *     5 or 6   the same for a named actor with children. From cluster version 8.
 *     2        length of the key (two bytes) | escaped key of a member | record of `records.ts`
 *     4        length of the key (two bytes) | key | a value of the links (`link-rows.ts`)
 *     16       like 2, with a `Summary` before the record; from cluster version 8:
 *              `wakeMs` | `birth` | `createdMs` | `updatedMs` | length (two bytes) | `label`
 *
 * An empty value deletes its row. The records of one write are stored together or not at all: the
 * two high bits of the type byte say whether the write has an earlier or a later record, and a
 * reader drops a write without its end. Before cluster version 7, each record is a whole write.
 */
import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import type { Address } from '../../../../actors/ports.js';
import { ConclaveError } from '../../../runtime/support/errors.js';

const ACTOR_ROWS = [1, 3, 5, 6];
const MEMBER_ROW = 2;
const LINK_ROW = 4;
const SUMMARIZED_ROW = 16;
const TYPE_MASK = 0x3f;
export const HAS_LATER = 0x40;
export const HAS_EARLIER = 0x80;
const KEY_AT = 3;
/** In memory, the key of a link's row starts with this character, as no address does. */
export const LINK_KEY = ' ';
/** The kind of an idempotency key's row; see `link-rows.ts`. Its value starts with a time. */
export const IDEMPOTENCY_KEY = 'k';
/** The kind of a history's rows. From cluster version 8. */
export const HISTORY = 'h';
/** The positions in a summary. Its four numbers are little-endian doubles. */
const SUMMARY = {
  wakeMs: 0,
  birth: 8,
  createdMs: 16,
  updatedMs: 24,
  labelLength: 32,
  label: 34,
} as const;
/** A member with a longer label has no summary. */
export const LABEL_LENGTH_MAX = 8192;

/** A driver reads its `eager` rows at its start, and each other row only when it needs that row. */
export const ROW_KINDS = ['eager', 'member', 'key', 'history'] as const;
export type RowKind = (typeof ROW_KINDS)[number];
export type LazyKind = Exclude<RowKind, 'eager'>;

/** The facts about a member that its partition needs while the member is not loaded. */
export interface Summary {
  /** The Unix time at which the member must run. 0 means always, and Infinity never. */
  readonly wakeMs: number;
  /** Tells the member from a removed one with the same key. */
  readonly birth: number;
  /** Its Unix times of creation and of the last update. 0 means unknown. */
  readonly createdMs: number;
  readonly updatedMs: number;
  /** Stands for the member's state; see `families/summaries.ts`. Empty if that is unknown. */
  readonly label: string;
}

/** The name of the actor, the address of a member, or the key of a link's row. */
export type RowKey = string;
export type Row = readonly [key: RowKey, value: Uint8Array, summary?: Summary | undefined];

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const header = new Uint8Array(0xffff + SUMMARY.label + 3 * LABEL_LENGTH_MAX);
const headerView = new DataView(header.buffer);
const doubleBytes = new Uint8Array(8);
const doubleView = new DataView(doubleBytes.buffer);
export const NO_VALUE = new Uint8Array();

export function kindOfKey(owner: string, key: RowKey): RowKind {
  if (isLinkKey(key)) return kindOfLink(key.charCodeAt(1));
  return key === owner ? 'eager' : 'member';
}

export function kindOfRecord(record: Uint8Array): RowKind {
  const type = (record[0] as number) & TYPE_MASK;
  if (type === MEMBER_ROW || type === SUMMARIZED_ROW) return 'member';
  return type === LINK_ROW ? kindOfLink(record[KEY_AT]) : 'eager';
}

function kindOfLink(firstCode: number | undefined): RowKind {
  if (firstCode === HISTORY.charCodeAt(0)) return 'history';
  return firstCode === IDEMPOTENCY_KEY.charCodeAt(0) ? 'key' : 'eager';
}

/** The wake time of a member, or the time of a key's first call. It is 0 for any other row. */
export function timeIn(record: Uint8Array, kind: RowKind): number {
  return kind === 'key' || record[0] === SUMMARIZED_ROW ? doubleAt(record, keyBytesOf(record)) : 0;
}

/** Like `timeIn`, for a decoded row. */
export function timeOf([, value, summary]: Row, kind: LazyKind): number {
  return kind === 'key' ? doubleAt(value, 0) : (summary?.wakeMs ?? 0);
}

/** The encoded label of a member's record. It is empty if the record has no summary. */
export function labelIn(record: Uint8Array): Uint8Array {
  if (((record[0] as number) & TYPE_MASK) !== SUMMARIZED_ROW) return NO_VALUE;
  const start = keyBytesOf(record) + SUMMARY.label;
  return record.subarray(start, start + lengthAt(record, start - 2));
}

function lengthAt(bytes: Uint8Array, at: number): number {
  return ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
}

/** A `DataView` of each record would cost more than this copy. */
function doubleAt(bytes: Uint8Array, start: number): number {
  for (let at = 0; at < 8; at++) doubleBytes[at] = bytes[start + at] as number;
  return doubleView.getFloat64(0, true);
}

export function isLinkKey(key: RowKey): boolean {
  return key[0] === LINK_KEY;
}

/** An upper bound, because UTF-8 has at most three bytes for each code unit. */
export function memberHeaderBytes(member: Address, label?: string): number {
  return KEY_AT + 3 * member.length + (label === undefined ? 0 : SUMMARY.label + 3 * label.length);
}

/**
 * Returns the parts of a row's record, which are valid until the next call. `owner` is the name of
 * the actor or the family, and `place` has the bits of the record's place in its write.
 */
export function encodeRow(owner: string, [key, value, summary]: Row, place = 0): Uint8Array[] {
  if (key === owner) {
    return place === 0 ? [value] : [Uint8Array.of((value[0] as number) | place), value.subarray(1)];
  }
  const isLink = isLinkKey(key);
  const text = key.slice(isLink ? LINK_KEY.length : owner.length + 1);
  const { written } = encoder.encodeInto(text, header.subarray(KEY_AT));
  const keyEnd = KEY_AT + written;
  header[0] = (isLink ? LINK_ROW : summary ? SUMMARIZED_ROW : MEMBER_ROW) | place;
  headerView.setUint16(1, written);
  if (summary === undefined) return [header.subarray(0, keyEnd), value];
  const label = encoder.encodeInto(summary.label, header.subarray(keyEnd + SUMMARY.label));
  headerView.setFloat64(keyEnd + SUMMARY.wakeMs, summary.wakeMs, true);
  headerView.setFloat64(keyEnd + SUMMARY.birth, summary.birth, true);
  headerView.setFloat64(keyEnd + SUMMARY.createdMs, summary.createdMs, true);
  headerView.setFloat64(keyEnd + SUMMARY.updatedMs, summary.updatedMs, true);
  headerView.setUint16(keyEnd + SUMMARY.labelLength, label.written);
  return [header.subarray(0, keyEnd + SUMMARY.label + label.written), value];
}

/** The value is a copy, because the log may reuse a record's memory. Throws `DATA_VERSION`. */
export function decodeRow(owner: string, bytes: Uint8Array): Row {
  checkRecord(owner, bytes);
  const type = (bytes[0] as number) & TYPE_MASK;
  if (ACTOR_ROWS.includes(type)) return [owner, new Uint8Array(bytes).fill(type, 0, 1)];
  return rowIn(owner, new Uint8Array(bytes));
}

/** Like `decodeRow`, for a valid record of a member or a link. The value is a view. */
export function rowIn(owner: string, record: Uint8Array): Row {
  const key = keyIn(owner, record);
  const keyEnd = keyBytesOf(record);
  const label = labelIn(record);
  if (label === NO_VALUE) return [key, record.subarray(keyEnd)];
  const summary = {
    wakeMs: doubleAt(record, keyEnd + SUMMARY.wakeMs),
    birth: doubleAt(record, keyEnd + SUMMARY.birth),
    createdMs: doubleAt(record, keyEnd + SUMMARY.createdMs),
    updatedMs: doubleAt(record, keyEnd + SUMMARY.updatedMs),
    label: decoder.decode(label),
  };
  return [key, record.subarray(keyEnd + SUMMARY.label + label.length), summary];
}

/** The key of a valid record of a member or a link. */
export function keyIn(owner: string, record: Uint8Array): RowKey {
  const text = decoder.decode(record.subarray(KEY_AT, keyBytesOf(record)));
  return ((record[0] as number) & TYPE_MASK) === LINK_ROW ? LINK_KEY + text : `${owner}#${text}`;
}

/** Throws `DATA_VERSION` unless the bytes are the record of a row. */
function checkRecord(owner: string, bytes: Uint8Array): void {
  const type = (bytes[0] as number) & TYPE_MASK;
  if (ACTOR_ROWS.includes(type)) return;
  const isKnown = type === MEMBER_ROW || type === LINK_ROW || type === SUMMARIZED_ROW;
  if (!isKnown || keyBytesOf(bytes) > bytes.length) throw foreignLog(owner);
}

/** The length of the start of a record that is the same for all records of its row. */
export function keyBytesOf(record: Uint8Array): number {
  if (ACTOR_ROWS.includes(record[0] as number)) return 0;
  return KEY_AT + lengthAt(record, 1);
}

/** Returns the first byte of a record as it would be in a write of its own. */
export function withoutPlace(firstByte: number): number {
  return firstByte & TYPE_MASK;
}

export function foreignLog(owner: string): ConclaveError {
  const reason = 'a later release or another kind of actor has written it';
  const message = `cannot load the stored state of '${owner}': ${reason}. Nothing was changed`;
  return new ConclaveError('DATA_VERSION', message);
}

/** Turns the records of a log, oldest first, into whole writes. */
export class WriteReader {
  readonly #owner: string;
  /** Copies of the records of the unfinished write. */
  #unfinished = new ByteWriter();

  constructor(owner: string) {
    this.#owner = owner;
  }

  /**
   * Returns the records of the write that this record ends, or else none. They do not have the bits
   * of their places, and are valid until the log reads its next record. Throws `DATA_VERSION`.
   */
  add(record: Uint8Array): Iterable<Uint8Array> {
    const place = record[0] as number;
    checkRecord(this.#owner, record);
    const isFirst = (place & HAS_EARLIER) === 0;
    if (isFirst && this.#unfinished.sizeBytes > 0) this.#takeUnfinished();
    if (isFirst && (place & HAS_LATER) === 0) return [record];
    this.#unfinished.u32(record.length).u8(withoutPlace(place)).raw(record.subarray(1));
    return (place & HAS_LATER) === 0 ? recordsIn([this.#takeUnfinished()]) : [];
  }

  /** The next write reuses the memory of the result. */
  #takeUnfinished(): Uint8Array {
    const bytes = this.#unfinished.finishInPlace();
    this.#unfinished = new ByteWriter(new Uint8Array(bytes.buffer));
    return bytes;
  }
}

/** Each section has records that follow their lengths. The results are views. */
export function* recordsIn(sections: readonly Uint8Array[]): Generator<Uint8Array> {
  for (const rows of sections) {
    for (const reader = new ByteReader(rows); !reader.isAtEnd;) yield reader.bytes();
  }
}

/** Yields the records of the whole writes of a log, as `WriteReader` returns them. */
export function* wholeWrites(owner: string, records: Iterable<Uint8Array>): Generator<Uint8Array> {
  const reader = new WriteReader(owner);
  for (const record of records) yield* reader.add(record);
}

/** Returns the table of a log, without the summaries. Throws `DATA_VERSION`. */
export function liveRows(owner: string, records: Iterable<Uint8Array>): Map<RowKey, Uint8Array> {
  const live = new Map<RowKey, Uint8Array>();
  for (const record of wholeWrites(owner, records)) {
    const [key, value] = decodeRow(owner, record);
    if (value.length > 0) live.set(key, value);
    else live.delete(key);
  }
  return live;
}

/** Yields the record of each row as a write of its own. Copy one before you take the next. */
export function* recordsOf(owner: string, rows: Iterable<Row>): Generator<Uint8Array[]> {
  for (const row of rows) yield encodeRow(owner, row);
}
