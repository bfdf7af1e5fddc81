/**
 * Brings the events of all threads into one order for who observes. Each thread ships its own in
 * batches, so they are held for a moment and then given out by their time. What comes later than
 * that (its thread stood still) is given out when it comes, with the time of what was last: a trace
 * never goes back.
 */

import type { Micros } from '../../actors/ports.js';
import { clearInterval, setInterval } from '../timers.js';
import { type EventBatch, type UnplacedEvent, unpackEvents } from '../trace/event-ring.js';
import type { TraceEvent } from '../trace/record.js';

/** Called with events in the order of the trace. What it throws is uncaught. */
export type EventListener = (events: readonly TraceEvent[]) => void;

/** Longer than a thread that is busy keeps a batch. */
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

  /** `firstSeq`: where the trace begins; `lateMicros`: what batches take to come here. */
  constructor(now: () => Micros, listener: EventListener, firstSeq = 0, lateMicros = 0) {
    this.#now = now;
    this.#listener = listener;
    this.#seq = firstSeq;
    const release = (): void => this.#release(this.#now() - HOLD_MICROS - lateMicros);
    this.#timer = setInterval(release, RELEASE_INTERVAL_MS);
    this.#timer.unref();
  }

  /** Gives out all that is held; nothing more comes. */
  close(): void {
    clearInterval(this.#timer);
    this.#release(Number.POSITIVE_INFINITY);
    this.#isClosed = true;
  }

  take(batch: EventBatch): void {
    if (!this.#isClosed) for (const event of unpackEvents(batch)) this.#held.push(event);
  }

  #release(upTo: Micros): void {
    // Stable: events of one thread keep their order within a microsecond.
    this.#held.sort((a, b) => a.at - b.at);
    const end = this.#held.findIndex(({ at }) => at > upTo);
    const ripe = end < 0 ? this.#held : this.#held.slice(0, end);
    if (ripe.length === 0) return;
    this.#held = end < 0 ? [] : this.#held.slice(end);
    this.#listener(ripe.map((event) => this.#place(event)));
  }

  /** In the order of fields that trace files have. */
  #place({ at, actor, ...body }: UnplacedEvent): TraceEvent {
    this.#lastAt = Math.max(this.#lastAt, at);
    return { at: this.#lastAt, seq: this.#seq++, actor, ...body } as TraceEvent;
  }
}
