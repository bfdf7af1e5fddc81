/**
 * Merges the trace events of all threads in time order. Threads send their events in batches, so
 * the hub buffers them briefly and then sorts them. An event that arrives too late, because its
 * thread stalled, gets the timestamp of the last released event. Time in a trace never decreases.
 */

import type { Micros } from '../../../actors/ports.js';
import { clearInterval, setInterval } from '../support/timers.js';
import { type EventBatch, type UnplacedEvent, unpackEvents } from '../trace/event-ring.js';
import type { TraceEvent } from '../trace/record.js';

/** Receives trace events in order. An exception in the listener is uncaught. */
export type EventListener = (events: readonly TraceEvent[]) => void;

/** How long events are buffered. It exceeds the time for which a busy thread holds a batch. */
const HOLD_MICROS = 200_000;
const RELEASE_INTERVAL_MS = 50;

export class EventHub {
  readonly #now: () => Micros;
  readonly #listener: EventListener;
  readonly #timer: NodeJS.Timeout;
  #held: UnplacedEvent[] = [];
  #isClosed = false;
  #seq: number;
  #lastAt: Micros = 0;

  /**
   * `firstSeq` is the first event's number. `lateMicros` is the extra delivery delay of batches.
   */
  constructor(now: () => Micros, listener: EventListener, firstSeq = 0, lateMicros = 0) {
    this.#now = now;
    this.#listener = listener;
    this.#seq = firstSeq;
    const release = (): void => this.#release(this.#now() - HOLD_MICROS - lateMicros);
    this.#timer = setInterval(release, RELEASE_INTERVAL_MS);
    this.#timer.unref();
  }

  /** Releases all buffered events and ignores later ones. */
  close(): void {
    clearInterval(this.#timer);
    this.#release(Number.POSITIVE_INFINITY);
    this.#isClosed = true;
  }

  take(batch: EventBatch): void {
    if (!this.#isClosed) for (const event of unpackEvents(batch)) this.#held.push(event);
  }

  #release(upTo: Micros): void {
    // The sort is stable, so a thread's events with equal timestamps keep their order.
    this.#held.sort((a, b) => a.at - b.at);
    const end = this.#held.findIndex(({ at }) => at > upTo);
    const due = end < 0 ? this.#held : this.#held.slice(0, end);
    if (due.length === 0) return;
    this.#held = end < 0 ? [] : this.#held.slice(end);
    this.#listener(due.map((event) => this.#place(event)));
  }

  /** Numbers an event, and puts its fields in the order that trace files use. */
  #place({ at, actor, ...body }: UnplacedEvent): TraceEvent {
    this.#lastAt = Math.max(this.#lastAt, at);
    return { at: this.#lastAt, seq: this.#seq++, actor, ...body } as TraceEvent;
  }
}
