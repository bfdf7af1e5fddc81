/**
 * The feeds that wait to send a query. Synced feeds and new feeds take turns. Starting thousands of
 * watches takes longer than the store keeps a replaced value, so a synced feed cannot wait for all.
 */

/** A queue of two stacks. `outgoing` is reversed. */
interface Stacks<T> {
  readonly incoming: T[];
  outgoing: T[];
}

export class FeedQueue<T extends { readonly isSynced: boolean }> {
  readonly #synced: Stacks<T> = { incoming: [], outgoing: [] };
  readonly #new: Stacks<T> = { incoming: [], outgoing: [] };
  readonly #order = [this.#synced, this.#new];

  push(feed: T): void {
    (feed.isSynced ? this.#synced : this.#new).incoming.push(feed);
  }

  take(): T | undefined {
    this.#order.reverse();
    for (const stacks of this.#order) {
      if (stacks.outgoing.length === 0) stacks.outgoing = stacks.incoming.splice(0).reverse();
      if (stacks.outgoing.length > 0) return stacks.outgoing.pop();
    }
    return undefined;
  }
}
