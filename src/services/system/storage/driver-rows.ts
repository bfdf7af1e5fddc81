/**
 * The rows of one driver in an `Arena`, as records of `rows.ts`. Each kind of row has a table of
 * its own, so reading one kind never visits another. A further table counts the members by their
 * labels. Only `write` changes the tables, so those counts cannot differ from the rows.
 */
import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import type { Arena } from './arena.js';
import { ALL_ROWS, PACKED_ROWS_CELLS, PackedRows } from './packed-rows.js';
import { isSameBytes } from './records.js';
import { keyBytesOf, kindOfRecord, labelIn, ROW_KINDS, type RowKind, timeIn } from './rows.js';

/** The record of a label is a zero, the label, and the number of its members as a double. */
const COUNT_BYTES = 8;
const decoder = new TextDecoder();

export class DriverRows {
  readonly address: number;
  /** The value of a row is its time; see `timeIn`. */
  readonly tables: Readonly<Record<RowKind, PackedRows>>;
  readonly #labels: PackedRows;

  static create(arena: Arena): DriverRows {
    const cellCount = (ROW_KINDS.length + 1) * PACKED_ROWS_CELLS;
    const address = arena.allocate(cellCount);
    arena.cells.fill(0, address, address + cellCount);
    return new DriverRows(arena, address);
  }

  constructor(arena: Arena, address: number) {
    const tableAt = (index: number) => new PackedRows(arena, address + index * PACKED_ROWS_CELLS);
    this.address = address;
    this.tables = Object.fromEntries(ROW_KINDS.map((kind, at) => [kind, tableAt(at)])) as never;
    this.#labels = tableAt(ROW_KINDS.length);
  }

  get size(): number {
    return ROW_KINDS.reduce((sum, kind) => sum + this.tables[kind].size, 0);
  }

  /** Sets or deletes a row. The record must not have the bits of its place in a write. */
  write(record: Uint8Array, stamp: number): void {
    const kind = kindOfRecord(record);
    const table = this.tables[kind];
    const keyEnd = keyBytesOf(record);
    const isDeletion = record.length === keyEnd;
    if (kind === 'member') {
      const old = table.peek(record, keyEnd);
      this.#move(old && labelIn(old), isDeletion ? undefined : labelIn(record), stamp);
    }
    if (isDeletion) table.delete(record, keyEnd);
    else table.set(record, keyEnd, timeIn(record, kind), stamp);
  }

  /** The number of members with each label. No write of these rows may overlap the call. */
  countLabels(): Map<string, number> {
    const counts = new Map<string, number>();
    for (const record of this.#labels.scan(ALL_ROWS)) {
      counts.set(decoder.decode(record.subarray(1, -COUNT_BYTES)), countIn(record));
    }
    return counts;
  }

  #move(from: Uint8Array | undefined, to: Uint8Array | undefined, stamp: number): void {
    if (from !== undefined && isSameBytes(from, to)) return;
    if (from !== undefined) this.#count(from, -1, stamp);
    if (to !== undefined) this.#count(to, 1, stamp);
  }

  #count(label: Uint8Array, change: number, stamp: number): void {
    const keyEnd = 1 + label.length;
    const writer = new ByteWriter(keyEnd + COUNT_BYTES).u8(0).raw(label);
    const old = this.#labels.peek(writer.finishInPlace(), keyEnd);
    const count = (old === undefined ? 0 : countIn(old)) + change;
    const record = writer.number(count).finishInPlace();
    if (count === 0) this.#labels.delete(record, keyEnd);
    else this.#labels.set(record, keyEnd, count, stamp);
  }
}

function countIn(record: Uint8Array): number {
  return new ByteReader(record.subarray(-COUNT_BYTES)).number();
}
