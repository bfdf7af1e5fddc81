/** Makes connections wait while too many bytes are in flight to the store. */
import type { PendingLoad } from '../../../../actors/client/client.js';
import type { EventLoop } from '../../../runtime/support/event-loop.js';

/** The approximate overhead of one request. */
const REQUEST_BYTES = 512;

export class Backpressure {
  readonly #pending: PendingLoad;
  readonly #bytesMax: number;
  /** The callbacks of the connections that wait for capacity, in FIFO order. */
  readonly #waiting: (() => void)[] = [];
  #isWaking = false;
  #isAdmitting = false;

  constructor(pending: PendingLoad, bytesMax: number, loop: EventLoop) {
    this.#pending = pending;
    this.#bytesMax = bytesMax;
    pending.onRequestEnded = () => {
      if (this.#waiting.length === 0 || this.#isWaking || this.#isFull) return;
      this.#isWaking = true;
      loop.soon(() => this.#admit());
    };
  }

  /** False if the limit is reached or other connections are waiting. Use `whenFree` then. */
  get hasCapacity(): boolean {
    return !this.#isFull && (this.#waiting.length === 0 || this.#isAdmitting);
  }

  whenFree(resume: () => void): void {
    this.#waiting.push(resume);
  }

  get #isFull(): boolean {
    return this.#pending.bytes + REQUEST_BYTES * this.#pending.requests >= this.#bytesMax;
  }

  /** Resumes the waiting connections in FIFO order, ahead of those that were just answered. */
  #admit(): void {
    this.#isWaking = false;
    this.#isAdmitting = true;
    while (!this.#isFull && this.#waiting.length > 0) this.#waiting.shift()?.();
    this.#isAdmitting = false;
  }
}
