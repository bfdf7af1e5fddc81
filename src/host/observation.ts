/**
 * Who observes a system, seen from the main thread: turns the observers of all threads on and off,
 * adds what only the main thread knows (lives and deaths), and hands on what threads ship.
 */

import type { Address, Micros } from '../../actors/ports.js';
import type { ThreadRouter } from '../router/thread-router.js';
import { sleep } from '../timers.js';
import { ALL_EVENTS, type EventBatch, type Interest } from '../trace/event-ring.js';
import type { TraceBody } from '../trace/record.js';
import type { ActorThread, ThreadDeath } from './actor-thread.js';
import { EventHub, type EventListener } from './event-hub.js';
import { ThreadObserver } from './thread-observer.js';

/** How long the last events of a thread are waited for. */
const LAST_EVENTS_MS = 500;

export interface ObservationOptions {
  /** The main thread's number. */
  readonly thread: number;
  readonly now: () => Micros;
  readonly router: ThreadRouter;
  readonly nameOf: (id: number) => Address | undefined;
  /** The threads that live. */
  readonly threads: () => Iterable<ActorThread>;
}

/** Takes what a thread has shipped. */
export type BatchListener = (batch: EventBatch) => void;

export class Observation {
  readonly #options: ObservationOptions;
  /** Sees what the main thread's own endpoints send and receive. */
  readonly #own: ThreadObserver;
  /** Who observes, and what each wants. */
  readonly #observers = new Map<BatchListener, Interest>();
  /** For those who want events in one order. */
  readonly #hubs = new Set<EventHub>();
  /** Actors that are not simply up: whoever begins to observe is told. */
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

  /** What the most curious observer wants; undefined: nobody observes. */
  get interest(): Interest | undefined {
    if (!this.isOn) return undefined;
    const all = [...this.#observers.values()];
    return {
      perSlot: Math.max(...all.map(({ perSlot }) => perSlot)),
      payloadBytes: Math.max(...all.map(({ payloadBytes }) => payloadBytes)),
    };
  }

  /** A thread has shipped. */
  readonly take: BatchListener = (batch) => {
    for (const listener of this.#observers.keys()) listener(batch);
  };

  /** Returns how to stop: it resolves when the listener has been given everything until then. */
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

  /** The same, as threads ship it. */
  tap(listener: BatchListener, interest: Interest): () => Promise<void> {
    // A listener of its own, so that the same function may observe twice.
    const own: BatchListener = (batch) => listener(batch);
    this.#observers.set(own, interest);
    this.#start();
    this.#notePresent();
    let stopped: Promise<void> | undefined;
    return () => {
      stopped ??= this.#stop(own);
      return stopped;
    };
  }

  /** All that has come is given out: the system closes. */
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
    // Who has stopped is gone for good; its name is free.
    if (reason !== 'stopped') this.#absent.set(actor, exit);
    this.#note(actor, exit);
  }

  paused(actor: Address, isPaused: boolean): void {
    if (isPaused) this.#absent.set(actor, { type: 'pause' });
    else this.#absent.delete(actor);
    this.#note(actor, { type: isPaused ? 'pause' : 'resume' });
  }

  /** The operator has done something to the network. */
  faulted(fault: string, actor: Address, detail?: unknown): void {
    this.#note(actor, { type: 'fault', fault, ...(detail !== undefined && { detail }) });
  }

  /** Threads ship what is wanted most; they tell anew what their actors are. */
  #start(): void {
    const interest = this.interest ?? ALL_EVENTS;
    this.#own.start(interest);
    for (const thread of this.#options.threads()) thread.observe(interest);
  }

  #notePresent(): void {
    for (const [actor, body] of this.#absent) this.#note(actor, body);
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
    // One that stands still does not answer.
    await Promise.race([all, sleep(LAST_EVENTS_MS, { ref: false })]);
    if (!isLast) {
      this.#own.flush();
    } else if (this.#observers.size > 1) {
      // Somebody else has begun to observe meanwhile.
      this.#start();
    } else {
      this.#own.stop();
    }
    this.#observers.delete(listener);
  }
}
