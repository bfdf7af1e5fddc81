/** The promises of one driver that are retried or wait for their start, for `health`. */
import { ACTOR_COUNTERS, type MachineHost } from './host.js';
import type { Invoke } from './storage/records.js';

type Delay = 'retryingPromises' | 'waitingPromises';

export class DelayedPromises {
  readonly #host: MachineHost;
  readonly #sets = { retryingPromises: new Set<Invoke>(), waitingPromises: new Set<Invoke>() };

  constructor(host: MachineHost) {
    this.#host = host;
    // An earlier incarnation may have died with its thread.
    this.#publish('retryingPromises');
    this.#publish('waitingPromises');
  }

  add(delay: Delay, invoke: Invoke): void {
    this.#sets[delay].add(invoke);
    this.#publish(delay);
  }

  delete(delay: Delay, invoke: Invoke): void {
    if (this.#sets[delay].delete(invoke)) this.#publish(delay);
  }

  #publish(delay: Delay): void {
    this.#host.setCount?.(ACTOR_COUNTERS[delay], this.#sets[delay].size);
  }
}
