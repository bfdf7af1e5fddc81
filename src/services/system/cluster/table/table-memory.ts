/**
 * The rows of a table, in memory that other threads of the server can read. A replica writes it.
 * The server's drivers read their members and keys from it, so a takeover copies none of them.
 */
import { concatenate } from '../../../../../actors/codec/bytes.js';
import type { Address } from '../../../../../actors/ports.js';
import { Arena } from '../../storage/arena.js';
import { DriverRows } from '../../storage/driver-rows.js';
import { encodeNumbers, numberAt } from '../../storage/link-rows.js';
import { ALL_ROWS, PACKED_ROWS_CELLS, PackedRows } from '../../storage/packed-rows.js';
import type { TableProgress } from './protocol.js';

/** The cells of the root block. `stamp` counts the written records. */
const ROOT = { epoch: 0, sequence: 1, stamp: 2, directory: 3 } as const;
/** The record of a driver in the directory is a zero, its name, and the address of its rows. */
const ADDRESS_BYTES = 8;

export type TablePosition = Pick<TableProgress, 'epoch' | 'sequence'>;

export class TableMemory {
  readonly arena: Arena;
  readonly #directory: PackedRows;
  /** The rows of a driver keep their address, even once they are all deleted. */
  readonly #drivers = new Map<Address, DriverRows>();

  /** The arguments are those of `Arena.create`. */
  static create(seed?: number, sharedBytes?: number): TableMemory {
    const arena = Arena.create(seed, sharedBytes);
    // A new buffer has only zeros.
    arena.root = arena.allocate(ROOT.directory + PACKED_ROWS_CELLS);
    arena.cells[arena.root + ROOT.epoch] = -1;
    return new TableMemory(arena);
  }

  /** Opens the memory of a replica on another thread, only for reading. */
  static open(buffer: ArrayBufferLike): TableMemory {
    return new TableMemory(new Arena(buffer));
  }

  private constructor(arena: Arena) {
    this.arena = arena;
    this.#directory = new PackedRows(arena, arena.root + ROOT.directory);
  }

  /**
   * The memory has every write up to this position, and may have a part of the next one. The epoch
   * is -1 until the replica has restored its snapshot or applied a command.
   */
  get position(): TablePosition {
    return this.arena.read(() => {
      return { epoch: this.#field(ROOT.epoch), sequence: this.#field(ROOT.sequence) };
    });
  }

  /** Only for the writer, after each command. */
  set position({ epoch, sequence }: TablePosition) {
    const { arena } = this;
    arena.beginWrite();
    arena.cells[arena.root + ROOT.epoch] = epoch;
    arena.cells[arena.root + ROOT.sequence] = sequence;
    arena.endWrite();
  }

  /** Each record that is written later gets a greater stamp. */
  get stamp(): number {
    return this.arena.read(() => this.#field(ROOT.stamp));
  }

  /** It is false for good once the writer has died during a write. */
  hasReached(wanted: TablePosition): boolean {
    if (this.arena.isTorn) return false;
    const { epoch, sequence } = this.position;
    return epoch === wanted.epoch ? sequence >= wanted.sequence : epoch > wanted.epoch;
  }

  /** The drivers that have ever had a row. */
  drivers(): Address[] {
    const names = this.#directory.scan(ALL_ROWS).map((it) => it.subarray(1, -ADDRESS_BYTES));
    return Array.from(names, (it) => new TextDecoder().decode(it));
  }

  rowsOf(driver: Address): DriverRows | undefined {
    const known = this.#drivers.get(driver);
    if (known !== undefined) return known;
    const key = keyOf(driver);
    const record = this.#directory.get(key, key.length);
    if (record === undefined) return undefined;
    const rows = new DriverRows(this.arena, numberAt(record.subarray(-ADDRESS_BYTES)));
    this.#drivers.set(driver, rows);
    return rows;
  }

  /** Only for the writer. Returns the rows of the driver. */
  write(driver: Address, records: Iterable<Uint8Array>): DriverRows {
    const { arena } = this;
    const rows = this.rowsOf(driver) ?? this.#add(driver);
    for (const record of records) {
      const stamp = this.#field(ROOT.stamp) + 1;
      rows.write(record, stamp);
      arena.cells[arena.root + ROOT.stamp] = stamp;
    }
    return rows;
  }

  #field(cell: number): number {
    return this.arena.cells[this.arena.root + cell] as number;
  }

  #add(driver: Address): DriverRows {
    const rows = DriverRows.create(this.arena);
    const key = keyOf(driver);
    this.#directory.set(concatenate([key, encodeNumbers(rows.address)]), key.length, 0, 0);
    this.#drivers.set(driver, rows);
    return rows;
  }
}

function keyOf(driver: Address): Uint8Array {
  return new TextEncoder().encode(`\0${driver}`);
}
