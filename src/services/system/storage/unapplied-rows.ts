/**
 * On a cluster, a driver reads its members and keys from the memory of its server's replica. That
 * replica applies a write only some time after its commit, so the driver keeps the rows of its own
 * writes here until then.
 */
import type { DriverRows } from './driver-rows.js';
import type { Row, RowKey } from './rows.js';

/** A driver's view of its server's replica, which had all earlier writes at the driver's start. */
export interface ReplicaPort {
  /** Undefined until the replica has applied the first write of the driver. */
  rows(): DriverRows | undefined;
  /** Whether the replica has begun a later epoch. No write of this driver can commit any more. */
  isFenced(): boolean;
  /** Takes the token of a committed write. Returns the last token that the replica has applied. */
  onCommit(token: number): number;
}

export class UnappliedRows {
  /** The latest write of each key, including deletions, in the order of the tokens. */
  readonly #writes = new Map<RowKey, { readonly row: Row; readonly token: number }>();

  get(key: RowKey): Row | undefined {
    return this.#writes.get(key)?.row;
  }

  rows(): Iterable<Row> {
    return this.#writes.values().map(({ row }) => row);
  }

  add(row: Row, token: number): void {
    this.#writes.delete(row[0]);
    this.#writes.set(row[0], { row, token });
  }

  forgetUpTo(appliedToken: number): void {
    for (const [key, { token }] of this.#writes) {
      if (token > appliedToken) return;
      this.#writes.delete(key);
    }
  }
}
