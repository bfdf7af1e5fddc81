/**
 * What an actor is, for those who observe it: its machine's state and what its ports have to show,
 * as plain data. It is sampled when events are shipped, if anything has changed, and when its
 * statechart has moved; a large state less often, so that observing takes a small share of the
 * actor's time whatever it holds.
 */

import type { Address, Micros } from '../../actors/ports.js';
import { performance } from '../timers.js';
import { plainCopy } from '../trace/plain-copy.js';
import type { StateValue, TraceBody } from '../trace/record.js';

/** The time between two samples is at least this many times what the last one took. */
const PATIENCE = 50;
/** What changes all the time is sampled so often; the first change after a rest, at once. */
const PAUSE_MICROS = 250_000;
/** Moves of the statechart that are sampled at once, between two shipments. */
const MOVES_MAX = 8;

export interface SampledActor {
  readonly name: Address;
  readonly incarnation: number;
  /** The machine's snapshot; undefined before it has booted. */
  readonly state: () => unknown;
  /** What its ports show besides; see `ThreadContext.onShow`. */
  readonly shown: () => unknown;
}

interface Snapshot {
  readonly value: StateValue;
  readonly context: unknown;
  readonly machine: { readonly id: string };
}

export class StateSampler {
  readonly #actor: SampledActor;
  #sampled: unknown;
  /** When the last sample has been paid for. */
  #readyAt: Micros = 0;
  #sampledAt: Micros = Number.NEGATIVE_INFINITY;
  #moves = 0;

  constructor(actor: SampledActor) {
    this.#actor = actor;
  }

  get name(): Address {
    return this.#actor.name;
  }

  /** The actor is no longer what was sampled last. */
  get isBehind(): boolean {
    return this.#actor.state() !== this.#sampled;
  }

  /** Somebody new looks: the next sample is taken whether or not anything has changed. */
  forget(): void {
    this.#sampled = undefined;
    this.#readyAt = 0;
    this.#sampledAt = Number.NEGATIVE_INFINITY;
  }

  /** The statechart has moved. */
  moved(state: unknown, now: Micros): TraceBody | undefined {
    return this.#moves++ < MOVES_MAX ? this.#sample(state, now) : undefined;
  }

  /** Events are about to be shipped. */
  latest(now: Micros): TraceBody | undefined {
    this.#moves = 0;
    const state = this.#actor.state();
    if (state === undefined || now < this.#sampledAt + PAUSE_MICROS) return undefined;
    return this.#sample(state, now);
  }

  /** There may be no later chance: it is taken however short ago the one before was. */
  last(now: Micros): TraceBody | undefined {
    this.#readyAt = 0;
    const state = this.#actor.state();
    return state === undefined ? undefined : this.#sample(state, now);
  }

  #sample(state: unknown, now: Micros): TraceBody | undefined {
    if (state === this.#sampled || now < this.#readyAt) return undefined;
    this.#sampled = state;
    this.#sampledAt = now;
    const startedMs = performance.now();
    const { value, context, machine } = state as Snapshot;
    const { incarnation } = this.#actor;
    const shown = plainCopy(this.#actor.shown());
    const body: TraceBody = {
      type: 'state',
      incarnation,
      machine: machine.id,
      value,
      context: plainCopy(context) ?? null,
      ...(shown !== undefined && { shown }),
    };
    this.#readyAt = now + Math.round((performance.now() - startedMs) * 1000 * PATIENCE);
    return body;
  }
}
