/**
 * Finds the rows from which the drivers of an epoch start. Usually those are in the memory of this
 * server's replica, and only the eager rows are copied. A server without a replica, or with one
 * that lags, reads all rows from the table's leader instead.
 */

import { Fifo } from '../../../../actors/fifo.js';
import type { Address } from '../../../../actors/ports.js';
import { ALL_ROWS } from '../storage/packed-rows.js';
import type { ReplicaPort } from '../storage/unapplied-rows.js';
import type { TableRows } from './table/protocol.js';
import { sectionsOf } from './table/table.js';
import type { TableMemory } from './table/table-memory.js';
import { TENURE_CELLS, type Tenure } from './tenure.js';

/** A start waits this long for the replica, and looks this often. */
const CATCH_UP = { timeoutMs: 2_000, pollMs: 2 };
/** The server hands over if the replica has not applied a commit after this time. */
const LAG_MS_MAX = 10_000;

export interface StartRows {
  /** With `memory`, these are only the eager rows. */
  readonly rows: TableRows;
  readonly memory?: TableMemory;
}

export class EpochRows {
  /**
   * Set if a replica from which drivers read has stopped applying commits, as after its restart or
   * a snapshot. The drivers remain correct, but can no longer forget the rows that they write.
   */
  isStalled = false;
  readonly #tenure: Tenure;
  readonly #localMemory: () => TableMemory | undefined;
  readonly #watched = new Set<TableMemory>();

  constructor(tenure: Tenure, localMemory: () => TableMemory | undefined) {
    this.#tenure = tenure;
    this.#localMemory = localMemory;
  }

  /** Reads the rows of one driver, or of all. Their writes must be committed, and have ended. */
  read(driver: Address | null, done: (start: StartRows) => void): void {
    const tenure = this.#tenure;
    const wanted = tenure.progress;
    const attempt = (leftMs: number): void => {
      const memory = this.#localMemory();
      if (memory === undefined || leftMs <= 0) tenure.readRows(driver, (rows) => done({ rows }));
      else if (!memory.hasReached(wanted)) {
        tenure.after(CATCH_UP.pollMs, () => attempt(leftMs - CATCH_UP.pollMs));
      } else {
        const rows = eagerRowsIn(memory, driver);
        // A later epoch may have changed those rows during the copy.
        if (memory.position.epoch > wanted.epoch) tenure.fail('replaced');
        else {
          if (!this.#watched.has(memory)) this.#watch(memory);
          done({ rows, memory });
        }
      }
    };
    tenure.after(0, () => attempt(CATCH_UP.timeoutMs));
  }

  #watch(memory: TableMemory): void {
    const wanted = this.#tenure.progress;
    this.#watched.add(memory);
    this.#tenure.after(LAG_MS_MAX, () => {
      if (!memory.hasReached(wanted)) this.isStalled = true;
      else this.#watch(memory);
    });
  }
}

/** Copies the eager rows of one driver, or of all. */
export function eagerRowsIn(memory: TableMemory, only: Address | null): TableRows {
  const rows: TableRows = new Map();
  for (const driver of only === null ? memory.drivers() : [only]) {
    rows.set(driver, [...sectionsOf(memory.rowsOf(driver)?.tables.eager.scan(ALL_ROWS) ?? [])]);
  }
  return rows;
}

/** The view of a driver's incarnation that starts from `memory`. `cells` are the tenure's. */
export function replicaPort(
  memory: TableMemory,
  driver: Address,
  cells: Float64Array,
): ReplicaPort {
  const epoch = cells[TENURE_CELLS.epoch] as number;
  /** The committed writes that the replica may lack, each with its commit or a later one. */
  const committed = new Fifo<{ readonly token: number; readonly sequence: number }>();
  let oldest: ReturnType<typeof committed.shift>;
  let appliedToken = 0;
  return {
    rows: () => memory.rowsOf(driver),
    isFenced: () => memory.position.epoch > epoch,
    onCommit: (token) => {
      committed.push({ token, sequence: cells[TENURE_CELLS.sequence] as number });
      oldest ??= committed.shift();
      while (oldest !== undefined && memory.hasReached({ epoch, sequence: oldest.sequence })) {
        appliedToken = oldest.token;
        oldest = committed.shift();
      }
      return appliedToken;
    },
  };
}
