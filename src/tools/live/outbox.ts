/**
 * Flow control for the events sent to the visualizer's thread, which may stall. Only a few messages
 * are in flight at a time. Further batches are queued, and when the queue is full the oldest are
 * dropped and counted.
 */
import type { Micros } from '../../../actors/ports.js';
import { countEvents, type EventBatch, gapBatch } from '../../runtime/trace/event-ring.js';

/** The maximum number of unacknowledged messages. */
export const UNTAKEN_MAX = 4;
/**
 * The maximum number of queued batches. The oldest batches are dropped first, so that an actor's
 * latest state is kept.
 */
export const WAITING_MAX = 64;

export class Outbox {
  #waiting: EventBatch[] = [];
  #omitted = 0;
  #untaken = 0;

  /** True if any batches are queued. */
  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  add(batch: EventBatch): void {
    this.#waiting.push(batch);
    if (this.#waiting.length <= WAITING_MAX) return;
    this.#omitted += countEvents(this.#waiting.shift() as EventBatch);
  }

  /** Returns the next message, or undefined if the queue is empty or too many are in flight. */
  next(now: Micros): readonly EventBatch[] | undefined {
    if (!this.isWaiting || this.#untaken >= UNTAKEN_MAX) return undefined;
    const batches = this.#waiting;
    if (this.#omitted > 0) batches.push(gapBatch(now, this.#omitted));
    this.#waiting = [];
    this.#omitted = 0;
    this.#untaken++;
    return batches;
  }

  /** Records the acknowledgement of one message. */
  taken(): void {
    this.#untaken--;
  }

  /** Empties the queue. Messages in flight will still be acknowledged. */
  clear(): void {
    this.#waiting = [];
    this.#omitted = 0;
  }
}
