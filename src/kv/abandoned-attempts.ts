/**
 * Tracks lock attempts whose callers have stopped waiting. Each abandoned attempt still has to
 * leave the queue or release a late grant. The client's next attempt for the same lock waits for
 * that cleanup. Otherwise the new attempt could find the lock held by the old one, and retries
 * would pile up requests while the store has no majority.
 */
import type { Asker } from '../rsm/asker.js';

interface PendingAttempts {
  count: number;
  readonly waiters: Set<() => void>;
}

const OF_CLIENTS = new WeakMap<Asker, AbandonedAttempts>();

export class AbandonedAttempts {
  readonly #byName = new Map<string, PendingAttempts>();

  /** The abandoned attempts of all locks that use this client. */
  static of(client: Asker): AbandonedAttempts {
    const tries = OF_CLIENTS.get(client) ?? new AbandonedAttempts();
    OF_CLIENTS.set(client, tries);
    return tries;
  }

  /** Tracks an attempt until `cleanedUp` settles. If that fails, the lock expires by its TTL. */
  add(name: string, cleanedUp: Promise<unknown>): void {
    const late = this.#byName.get(name) ?? { count: 0, waiters: new Set() };
    this.#byName.set(name, late);
    late.count++;
    const over = (): void => {
      if (--late.count > 0) return;
      this.#byName.delete(name);
      for (const waiter of late.waiters) waiter();
    };
    cleanedUp.then(over, over);
  }

  /** Calls `then` once no attempt is pending, possibly at once. Returns a function that cancels. */
  whenNone(name: string, then: () => void): () => void {
    const waiters = this.#byName.get(name)?.waiters;
    if (waiters === undefined) then();
    else waiters.add(then);
    return () => waiters?.delete(then);
  }
}
