/**
 * Decides whether a machine still takes an event from one of its invokes. A _burst_ is the events
 * that an invoke sends while it starts, or while it receives an event. Under `createActor`, the
 * machine is in a step at that time and queues them, so it gets all of them, even if the first one
 * stops the invoke. Here too, the first event of a burst decides for the rest.
 */
import type { RunningInvoke } from '../host.js';

export class Bursts {
  /** Read this when the invoke sends an event, and call it when the event's turn has come. */
  accepts: () => boolean;
  readonly #isPending: () => boolean;

  constructor(isPending: () => boolean) {
    this.accepts = isPending;
    this.#isPending = isPending;
  }

  start(invoke: () => RunningInvoke): RunningInvoke {
    const running = this.#asBurst(invoke);
    return { ...running, send: (event) => this.#asBurst(() => running.send(event)) };
  }

  #asBurst<T>(run: () => T): T {
    let isAccepted: boolean | undefined;
    this.accepts = () => (isAccepted ??= this.#isPending());
    try {
      return run();
    } finally {
      this.accepts = this.#isPending;
    }
  }
}
