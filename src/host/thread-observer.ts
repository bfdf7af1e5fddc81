/**
 * What a thread does for those who observe the system: its events gather in a ring, which goes to
 * the main thread when that has taken the one before, and not more often than every so many
 * milliseconds. So observing never blocks a message, and its cost has a bound.
 */

import type { Address, Micros, Outgoing } from '../../actors/ports.js';
import type { FrameHeader } from '../router/frame.js';
import type { ThreadRouter } from '../router/thread-router.js';
import { clearTimeout, setTimeout } from '../timers.js';
import { ALL_EVENTS, type EventBatch, EventRing, type Interest } from '../trace/event-ring.js';
import type { DropReason, Recorder, StateValue, TraceBody } from '../trace/record.js';
import type { StateSampler } from './state-sampler.js';

/** Events between two shipments; those beyond are counted (`gap`). */
const RING_EVENTS = 4_096;
const SHIP_INTERVAL_MS = 100;
/** Message numbers: the thread's number, and below it how many it has sent. */
const TWO_32 = 2 ** 32;

export interface ThreadObserverOptions {
  readonly thread: number;
  readonly now: () => Micros;
  readonly router: ThreadRouter;
  readonly nameOf: (id: number) => Address | undefined;
  readonly ship: (batch: EventBatch) => void;
  /** Whether the main thread has what was shipped last. */
  readonly isTaken: () => boolean;
}

export class ThreadObserver implements Recorder {
  readonly #options: ThreadObserverOptions;
  /** The actors of this thread. */
  readonly #samplers = new Map<Address, StateSampler>();
  #ring: EventRing | undefined;
  #interest = ALL_EVENTS;
  #messageCount = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: ThreadObserverOptions) {
    this.#options = options;
  }

  get isOn(): boolean {
    return this.#ring !== undefined;
  }

  /** What an actor is belongs to what happens. */
  sample(sampler: StateSampler): void {
    this.#samplers.set(sampler.name, sampler);
  }

  /** Whoever is new is told what the actors are. */
  start(interest: Interest = ALL_EVENTS): void {
    const { perSlot, payloadBytes } = this.#interest;
    const isSame = perSlot === interest.perSlot && payloadBytes === interest.payloadBytes;
    if (this.#ring === undefined || !isSame) {
      this.flush();
      this.#ring = new EventRing(RING_EVENTS, interest);
      this.#interest = interest;
    }
    this.#options.router.observer = this;
    for (const sampler of this.#samplers.values()) sampler.forget();
    if (this.#samplers.size > 0) this.#arm();
  }

  /** An actor's statechart has moved. */
  moved(actor: Address, state: unknown): void {
    const now = this.#options.now();
    const body = this.#samplers.get(actor)?.moved(state, now);
    if (body !== undefined) this.record(now, actor, body);
  }

  /** Ships what is left. */
  stop(): void {
    this.flush();
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#ring = undefined;
    this.#options.router.observer = undefined;
  }

  /** Ships at once what there is: the last chance of a thread that ends. */
  flush(): void {
    this.#takeSamples((sampler, now) => sampler.last(now));
    if (this.#ring?.isEmpty === false) this.#options.ship(this.#ring.take(this.#options.nameOf));
  }

  record(at: Micros, actor: Address, body: TraceBody): void {
    this.#ring?.record(at, actor, body);
    this.#arm();
  }

  /** A number for a message that leaves. */
  numberOfNext(): number {
    return this.#options.thread * TWO_32 + ++this.#messageCount;
  }

  sent(header: FrameHeader, sizeBytes: number, payload: Outgoing['payload']): void {
    this.#ring?.sent(this.#options.now(), header, sizeBytes, payload);
    this.#arm();
  }

  delivered(header: FrameHeader, sizeBytes: number): void {
    this.#ring?.delivered(this.#options.now(), header, sizeBytes);
    this.#arm();
  }

  dropped(header: FrameHeader, sizeBytes: number, reason: DropReason, isSender: boolean): void {
    this.#ring?.dropped(this.#options.now(), header, sizeBytes, reason, isSender);
    this.#arm();
  }

  #arm(): void {
    if (this.#timer !== undefined) return;
    this.#timer = setTimeout(this.#onTimer, SHIP_INTERVAL_MS);
    this.#timer.unref();
  }

  #isBehind(): boolean {
    return [...this.#samplers.values()].some((sampler) => sampler.isBehind);
  }

  #takeSamples(take: (sampler: StateSampler, now: Micros) => TraceBody | undefined): void {
    if (this.#ring === undefined) return;
    const now = this.#options.now();
    for (const sampler of this.#samplers.values()) {
      const body = take(sampler, now);
      if (body !== undefined) this.#ring.record(now, sampler.name, body);
    }
  }

  readonly #onTimer = (): void => {
    this.#timer = undefined;
    if (this.#ring === undefined) return;
    if (!this.#options.isTaken()) {
      this.#arm();
      return;
    }
    this.#takeSamples((sampler, now) => sampler.latest(now));
    if (!this.#ring.isEmpty) this.#options.ship(this.#ring.take(this.#options.nameOf));
    if (this.#isBehind()) this.#arm();
  };
}

/** The state value of a machine's snapshot. */
export function stateValue(snapshot: unknown): StateValue {
  return (snapshot as { value: StateValue }).value;
}
