/** The promises under one `concurrency` limit in one host. */
import { limit } from '../../../../machines/limits.js';
import type { EventLoop } from '../../../runtime/support/event-loop.js';
import type { ConcurrencyLimit } from '../ports.js';
import { Semaphore } from '../semaphore.js';

/** The most promises that one heartbeat returns. The others wait for the next heartbeat. */
const RETURNS_MAX = limit('durable.returnedJobs', 2_000, [1, 4]);

export interface Waiter {
  /** Asks the instance to move its jobs to a backlog. Returns false if it cannot. */
  giveBack(): boolean;
}

/** @internal */
export class JobQueue {
  readonly name: string;
  readonly capacity: number;
  /** Called when a promise leaves the queue, or stops counting against the limit. */
  onRelease = (): void => {};
  readonly #semaphore: Semaphore;
  /** The waiting promises in order, each with the heartbeat of its arrival. */
  readonly #waiting = new Map<Waiter, number>();
  #heartbeats = 0;

  constructor(loop: EventLoop, { name, limit: capacity }: ConcurrencyLimit) {
    this.name = name;
    this.capacity = capacity;
    this.#semaphore = new Semaphore(capacity, (run) => loop.gather(run));
  }

  /** How many further promises could start at once. */
  get freeSlots(): number {
    return this.#semaphore.unclaimed;
  }

  /** Calls `start` later. Returns an idempotent function that releases or withdraws the request. */
  acquire(waiter: Waiter, start: () => void): () => void {
    this.#waiting.set(waiter, this.#heartbeats);
    const release = this.#semaphore.acquire(() => {
      this.#waiting.delete(waiter);
      start();
    });
    return () => {
      this.#waiting.delete(waiter);
      release();
      this.onRelease();
    };
  }

  /**
   * Gives back the promises that have waited for a whole heartbeat. A promise waits here only if
   * its instance came with other jobs, or if the shard could not queue it.
   */
  giveBackWaiting(): void {
    this.#heartbeats++;
    let left = RETURNS_MAX();
    for (const [waiter, arrivedAt] of this.#waiting) {
      if (left === 0 || this.#heartbeats - arrivedAt <= 1) return;
      if (waiter.giveBack()) left--;
    }
  }
}
