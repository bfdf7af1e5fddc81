/**
 * The main thread's side of observing a system. It turns observation on and off in all threads,
 * adds the events that only the main thread knows (starts and exits), and forwards the threads'
 * batches.
 */

import type { Address } from '../../../actors/ports.js';
import { sleep } from '../support/timers.js';
import { ALL_EVENTS, type EventBatch, type Interest, type Untraced } from '../trace/event-ring.js';
import type { TraceBody } from '../trace/record.js';
import type { ActorThread, ThreadDeath } from './actor-thread.js';
import { EventHub, type EventListener } from './event-hub.js';
import { ThreadObserver, type ThreadObserverOptions } from './thread-observer.js';

/** How long to wait for a thread's last events. */
const LAST_EVENTS_MS = 500;

export interface ObservationOptions extends Omit<ThreadObserverOptions, 'ship' | 'isTaken'> {
  /** The running threads. */
  readonly threads: () => Iterable<ActorThread>;
  readonly untraced?: Untraced | undefined;
}

/** Receives a batch of events from one thread. */
export type BatchListener = (batch: EventBatch) => void;

export class Observation {
  readonly #options: ObservationOptions;
  /** Records the messages of the main thread's own endpoints. */
  readonly #own: ThreadObserver;
  /** The observers, and the events that each one wants. */
  readonly #observers = new Map<BatchListener, Interest>();
  /** One hub for each observer that wants sorted events. */
  readonly #hubs = new Set<EventHub>();
  /** The last event of each paused or dead actor. It is replayed to each new observer. */
  readonly #absent = new Map<Address, TraceBody>();

  constructor(options: ObservationOptions) {
    this.#options = options;
    this.#own = new ThreadObserver({
      ...options,
      isTaken: () => true,
      ship: this.take,
    });
  }

  get isOn(): boolean {
    return this.#observers.size > 0;
  }

  /** The union of all observers' interests, or undefined if there are no observers. */
  get interest(): Interest | undefined {
    if (!this.isOn) return undefined;
    const all = [...this.#observers.values()];
    return {
      perSlot: Math.max(...all.map(({ perSlot }) => perSlot)),
      payloadBytes: Math.max(...all.map(({ payloadBytes }) => payloadBytes)),
      untraced: this.#options.untraced,
    };
  }

  /** Forwards a thread's batch to all observers. */
  readonly take: BatchListener = (batch) => {
    for (const listener of this.#observers.keys()) listener(batch);
  };

  /** Returns a function that stops observing, and resolves once all events are delivered. */
  observe(listener: EventListener): () => Promise<void> {
    const hub = new EventHub(this.#options.now, listener);
    this.#hubs.add(hub);
    const stop = this.tap((batch) => hub.take(batch), ALL_EVENTS);
    let stopped: Promise<void> | undefined;
    return () => {
      stopped ??= stop().then(() => {
        this.#hubs.delete(hub);
        hub.close();
      });
      return stopped;
    };
  }

  /** Like `observe`, but with the threads' raw batches. */
  tap(listener: BatchListener, interest: Interest): () => Promise<void> {
    // Wrap the listener, so that the same function can be registered twice.
    const own: BatchListener = (batch) => listener(batch);
    this.#observers.set(own, interest);
    this.#start();
    for (const [actor, body] of this.#absent) this.#note(actor, body);
    let stopped: Promise<void> | undefined;
    return () => {
      stopped ??= this.#stop(own);
      return stopped;
    };
  }

  /** Delivers all buffered events when the system closes. */
  close(): void {
    this.#own.flush();
    for (const hub of this.#hubs) hub.close();
  }

  lived(actor: Address, incarnation: number): void {
    this.#absent.delete(actor);
    this.#note(actor, { type: incarnation === 1 ? 'spawn' : 'restart', incarnation });
  }

  died(actor: Address, incarnation: number, { cause, error }: ThreadDeath): void {
    const reason = cause === 'finished' ? 'stopped' : cause;
    const why = error === undefined ? {} : { error: error.message };
    const exit: TraceBody = { type: 'exit', incarnation, reason, ...why };
    // A stopped actor has released its name, so new observers need not know about it.
    if (reason !== 'stopped') this.#absent.set(actor, exit);
    this.#note(actor, exit);
  }

  paused(actor: Address, isPaused: boolean): void {
    if (isPaused) this.#absent.set(actor, { type: 'pause' });
    else this.#absent.delete(actor);
    this.#note(actor, { type: isPaused ? 'pause' : 'resume' });
  }

  /** Records an injected network fault. */
  faulted(fault: string, actor: Address, detail?: unknown): void {
    this.#note(actor, { type: 'fault', fault, ...(detail !== undefined && { detail }) });
  }

  /** Sends the combined interest to all threads, which then resend their actors' states. */
  #start(): void {
    const interest = this.interest ?? ALL_EVENTS;
    this.#own.start(interest);
    for (const thread of this.#options.threads()) thread.observe(interest);
  }

  #note(actor: Address, body: TraceBody): void {
    if (this.isOn) this.#own.record(this.#options.now(), actor, body);
  }

  async #stop(listener: BatchListener): Promise<void> {
    const isLast = this.#observers.size === 1;
    const threads = [...this.#options.threads()];
    const all = Promise.all(
      threads.map((thread) => (isLast ? thread.unobserve() : thread.shipEvents())),
    );
    // A paused thread does not answer.
    await Promise.race([all, sleep(LAST_EVENTS_MS, { ref: false })]);
    if (!isLast) {
      this.#own.flush();
    } else if (this.#observers.size > 1) {
      // Another observer has started in the meantime.
      this.#start();
    } else {
      this.#own.stop();
    }
    this.#observers.delete(listener);
  }
}
