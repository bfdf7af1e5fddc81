/**
 * The log of a persistent actor or partition is a table. Each record sets or deletes one row, and
 * the last record of a key counts. The first byte of a record gives its type:
 *
 *     1 or 3   the state of a named actor: the whole record is that of `records.ts`
 *     5 or 6   the same for a named actor with children. From cluster version 8.
 *     2        length of the key (two bytes) | escaped key of a member | record of `records.ts`
 *     4        length of the key (two bytes) | key | a value of the links (`link-rows.ts`)
 *
 * An empty value deletes its row. The records of one write are stored together or not at all: the
 * two high bits of the type byte say whether the write has an earlier or a later record, and a
 * reader drops a write without its end. Before cluster version 7, each record is a whole write.
 */
import type { Address } from '../../../../actors/ports.js';
import { ConclaveError } from '../../../runtime/support/errors.js';

const ACTOR_ROWS = [1, 3, 5, 6];
const MEMBER_ROW = 2;
const LINK_ROW = 4;
const TYPE_MASK = 0x3f;
export const HAS_LATER = 0x40;
export const HAS_EARLIER = 0x80;
const KEY_AT = 3;
/** In memory, the key of a link's row starts with this character, as no address does. */
export const LINK_KEY = ' ';

/** The name of the actor, the address of a member, or the key of a link's row. */
export type RowKey = string;
export type Row = readonly [key: RowKey, value: Uint8Array];

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const header = new Uint8Array(0xffff);
export const NO_VALUE = new Uint8Array();

export function isLinkKey(key: RowKey): boolean {
  return key[0] === LINK_KEY;
}

/** An upper bound, because UTF-8 has at most three bytes for each code unit. */
export function memberHeaderBytes(member: Address): number {
  return KEY_AT + 3 * member.length;
}

/**
 * Returns the parts of a row's record, which are valid until the next call. `owner` is the name of
 * the actor or the family, and `place` has the bits of the record's place in its write.
 */
export function encodeRow(owner: string, [key, value]: Row, place = 0): Uint8Array[] {
  if (key === owner) {
    return place === 0 ? [value] : [Uint8Array.of((value[0] as number) | place), value.subarray(1)];
  }
  const isLink = isLinkKey(key);
  const text = key.slice(isLink ? LINK_KEY.length : owner.length + 1);
  const { written } = encoder.encodeInto(text, header.subarray(KEY_AT));
  header[0] = (isLink ? LINK_ROW : MEMBER_ROW) | place;
  header[1] = written >>> 8;
  header[2] = written;
  return [header.subarray(0, KEY_AT + written), value];
}

/** The value is a copy, because the log may reuse a record's memory. Throws `DATA_VERSION`. */
export function decodeRow(owner: string, bytes: Uint8Array): Row {
  const type = (bytes[0] as number) & TYPE_MASK;
  if (ACTOR_ROWS.includes(type)) return [owner, new Uint8Array(bytes).fill(type, 0, 1)];
  const end = KEY_AT + (((bytes[1] as number) << 8) | (bytes[2] as number));
  if ((type !== MEMBER_ROW && type !== LINK_ROW) || end > bytes.length) throw foreignLog(owner);
  const text = decoder.decode(bytes.subarray(KEY_AT, end));
  const key = type === LINK_ROW ? LINK_KEY + text : `${owner}#${text}`;
  return [key, new Uint8Array(bytes.subarray(end))];
}

/** The length of the start of a record that is the same for all records of its row. */
export function keyBytesOf(record: Uint8Array): number {
  if (ACTOR_ROWS.includes(record[0] as number)) return 0;
  return KEY_AT + (((record[1] as number) << 8) | (record[2] as number));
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
  #rows: Row[] = [];

  constructor(owner: string) {
    this.#owner = owner;
  }

  /** Returns the rows of the write that this record ends, or else none. Throws `DATA_VERSION`. */
  add(record: Uint8Array): readonly Row[] {
    const place = record[0] as number;
    if ((place & HAS_EARLIER) === 0) this.#rows = [];
    this.#rows.push(decodeRow(this.#owner, record));
    return (place & HAS_LATER) === 0 ? this.#rows.splice(0) : [];
  }
}

/** Returns the table of a log. Throws `DATA_VERSION`. */
export function liveRows(owner: string, records: Iterable<Uint8Array>): Map<RowKey, Uint8Array> {
  const reader = new WriteReader(owner);
  const live = new Map<RowKey, Uint8Array>();
  for (const record of records) {
    for (const [key, value] of reader.add(record)) {
      if (value.length > 0) live.set(key, value);
      else live.delete(key);
    }
  }
  return live;
}

/** Yields the record of each row as a write of its own. Copy one before you take the next. */
export function* recordsOf(owner: string, rows: Iterable<Row>): Generator<Uint8Array[]> {
  for (const row of rows) yield encodeRow(owner, row);
}
