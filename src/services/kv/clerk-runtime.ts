/**
 * The ports of a clerk and of its iterators, locks and elections. They use no global promises,
 * timers or clocks, so the simulator can run them unchanged. For the same reason they have no
 * `async` functions; see `runtime/support/promises.ts`.
 *
 * The callbacks of a native promise cannot run during the synchronous `simulate()`. The `entries`
 * scenario therefore passes a promise class whose callbacks run in the simulated thread, and fails
 * if it receives a native promise.
 */
import type { EventLoop } from '../../runtime/support/event-loop.js';

export interface ClerkRuntime {
  /** The class of every promise that the clerk creates. */
  readonly Promise: PromiseConstructor;
  /** Its clock is the application's `performance.now()`, which stops during a suspension. */
  readonly loop: EventLoop;
  /** The loop's clock plus `suspendedMs()`. Keys and locks also age during a suspension. */
  elapsedMs(): number;
  /** The total time for which the machine has been suspended. */
  suspendedMs(): number;
  /** Calls `listener` after each suspension. Returns a function that unsubscribes. */
  onResume(listener: () => void): () => void;
  randomUUID(): string;
}
