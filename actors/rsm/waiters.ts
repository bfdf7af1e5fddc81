/**
 * Maps log entries to the callers that wait for them. An entry is identified by index and term,
 * because a later leader may put a different entry at the same index (I1).
 */
import type { Caller } from '../raft/clients.js';

interface Waiter extends Caller {
  readonly term: number;
}

export class Waiters {
  readonly #byIndex = new Map<number, Waiter>();

  get size(): number {
    return this.#byIndex.size;
  }

  /**
   * Registers the caller of an entry. Returns the caller of an older entry at that index, if any.
   */
  add(index: number, term: number, { client, correlation }: Caller): Caller | undefined {
    const before = this.#byIndex.get(index);
    this.#byIndex.set(index, { client, correlation, term });
    return before;
  }

  /**
   * Removes and returns the caller that waits at a committed index. `isOwn` says whether the
   * committed entry is the one that this caller proposed.
   */
  take(index: number, term: number): { readonly caller: Caller; readonly isOwn: boolean } | null {
    const waiter = this.#byIndex.get(index);
    if (waiter === undefined) return null;
    this.#byIndex.delete(index);
    return { caller: waiter, isOwn: waiter.term === term };
  }

  /** Removes and returns all waiting callers. */
  takeAll(): readonly Caller[] {
    const all = [...this.#byIndex.values()];
    this.#byIndex.clear();
    return all;
  }
}
