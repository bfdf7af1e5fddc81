/**
 * Remembers which revisions of the change log belong to one transaction. It is replicated state,
 * and does not depend on how the log stores its changes.
 *
 * Replicas upgrade at different log positions. A shard therefore has an index only from the command
 * `startWatch` of the first watcher that asks for transactions.
 *
 * In pages and pushes, a mark precedes each change that continues a transaction, and names that
 * transaction's first revision. Such a page never splits the watched changes of a transaction, so
 * the watcher can find the last change that matches its prefix.
 */
import { count, list, pair, struct, type ValueOf } from '../codec/schema.js';
import { firstIndex } from './key-order.js';

export const INDEX_STATE = struct({ since: count, ranges: list(pair(count, count)) });
type IndexState = ValueOf<typeof INDEX_STATE>;

export class TransactionIndex implements IndexState {
  /** The transactions of the changes up to this revision are unknown. */
  readonly since: number;
  /** The revisions of each transaction that has several changes, oldest first. */
  readonly ranges: (readonly [first: number, last: number])[];

  constructor({ since, ranges }: IndexState) {
    this.since = since;
    this.ranges = [...ranges];
  }

  /** Also forgets the transactions that end at or before `droppedRevision`. */
  add(first: number, last: number, droppedRevision: number): void {
    this.ranges.splice(0, this.#indexFrom(droppedRevision + 1));
    this.ranges.push([first, last]);
  }

  /** The revision of the first change in the transaction of a change. */
  startOf(revision: number): number {
    return Math.min(revision, this.ranges[this.#indexFrom(revision)]?.[0] ?? revision);
  }

  /** The index of the first range that ends at or after `revision`. */
  #indexFrom(revision: number): number {
    return firstIndex(this.ranges, ([, last]) => last >= revision);
  }
}
