/**
 * Keeps the writes to one shard in the order of their calls, although several batches are in
 * flight. A replica executes batches in the order of their arrival, and does not wait for a missing
 * one. The client must therefore not send a batch that could succeed while an earlier one fails.
 *
 * After a failure or a change of route, the client waits until no batch is in flight. It then sends
 * the oldest writes in a single batch, because a replica may refuse one batch, win its election,
 * and accept the next one. Pipelining resumes once that batch has been executed.
 *
 * The client cannot undo a batch that has already left. Such a batch overtakes an earlier one that
 * is lost, or that the same replica has refused.
 */
import type { Address } from '../ports.js';
import type { BatchStatus } from '../rsm/wire.js';

/**
 * The path to a group's presumed leader. Routes are compared by identity, so a return to an earlier
 * leader is a new route, even for a shard that was idle in between.
 */
export interface Route {
  readonly to: Address;
}

export class WritePipeline {
  /** The route of the batches in flight. Undefined after a failure. */
  #route: Route | undefined;
  /** A batch has been executed on that route. */
  #isConfirmed = false;
  #inFlightCount = 0;

  /** Counts a new batch as in flight on this route. Returns false if the batch must wait. */
  admit(route: Route): boolean {
    const mayPipeline = route === this.#route && this.#isConfirmed;
    if (this.#inFlightCount > 0 && !mayPipeline) return false;
    this.#route = route;
    this.#isConfirmed = mayPipeline;
    this.#inFlightCount++;
    return true;
  }

  /** Call this once for each admitted batch. Without a `status`, its message has failed. */
  returned(status: BatchStatus | undefined): void {
    this.#inFlightCount--;
    if (status === 'done') this.#isConfirmed = true;
    else this.#route = undefined;
  }
}
