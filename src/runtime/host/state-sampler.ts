/**
 * Samples an actor's state for observers: the machine's snapshot and the ports' summary, as plain
 * data. A sample is taken after a state transition. Another is taken before a batch of events is
 * sent, if the state has changed. A large state is sampled less often, which bounds the share of
 * time spent on sampling.
 */

import type { AnyStateMachine } from 'xstate';
import type { Address, Micros } from '../../../actors/ports.js';
import { performance } from '../support/timers.js';
import { plainCopy } from '../trace/plain-copy.js';
import { readableCopy } from '../trace/readable-copy.js';
import type { StateValue, TraceBody } from '../trace/record.js';
import { isSystemActor, type Sample, withChart } from '../trace/samples.js';

/** The interval between samples is at least this multiple of a sample's duration. */
const COST_FACTOR = 50;
/**
 * The sampling interval of a state that keeps changing. The first change after an idle period is
 * sampled without this delay.
 */
const PAUSE_MICROS = 250_000;
/** The maximum number of transitions per batch that trigger an immediate sample. */
const MOVES_MAX = 8;
/**
 * A user's protocol is often a short burst of steps, which the visualizer replays with the context
 * of each. Its actors take more samples per batch, and can save up this much of their intervals.
 */
const BURST = { moves: 32, micros: 1_000_000 };

export interface SampledActor {
  readonly name: Address;
  readonly incarnation: number;
  /** The machine's snapshot; undefined before it has booted. */
  readonly state: () => unknown;
  /** The ports' summary; see `ThreadContext.onShow`. */
  readonly shown: () => unknown;
}

interface Snapshot {
  readonly value: StateValue;
  readonly context: unknown;
  readonly machine: AnyStateMachine;
}

export class StateSampler {
  readonly #actor: SampledActor;
  #sampled: unknown;
  /** The earliest time for the next sample, given the cost of the last one. */
  #readyAt: Micros = Number.NEGATIVE_INFINITY;
  #sampledAt: Micros = Number.NEGATIVE_INFINITY;
  /** The duration of the last sample. The initial value limits the wait after the first one. */
  #tookMicros = PAUSE_MICROS / COST_FACTOR;
  #moves = 0;
  /** Known after the first sample. */
  isSystemActor = false;
  /** Whether the observer has received the actor's chart. */
  #hasSentChart = false;

  constructor(actor: SampledActor) {
    this.#actor = actor;
  }

  get name(): Address {
    return this.#actor.name;
  }

  /** Whether the state has changed since the last sample. */
  get isBehind(): boolean {
    return this.#actor.state() !== this.#sampled;
  }

  /** Allows a sample of an unchanged snapshot, within the usual rate limits. */
  invalidate(): void {
    this.#sampled = undefined;
  }

  /** Forces the next sample even if nothing has changed, for a new observer. */
  forget(): void {
    this.#sampled = undefined;
    this.#hasSentChart = false;
    this.#readyAt = Number.NEGATIVE_INFINITY;
    this.#sampledAt = Number.NEGATIVE_INFINITY;
  }

  /** Samples after a state transition. */
  moved(state: unknown, now: Micros): TraceBody | undefined {
    const limit = this.isSystemActor ? BURST.moves : MOVES_MAX;
    return this.#moves++ < limit ? this.#sample(state, now) : undefined;
  }

  /** Samples before a batch of events is sent. */
  latest(now: Micros): TraceBody | undefined {
    this.#moves = 0;
    const state = this.#actor.state();
    if (state === undefined || now < this.#sampledAt + PAUSE_MICROS) return undefined;
    return this.#sample(state, now);
  }

  /** Takes a final sample, ignoring the rate limits. */
  last(now: Micros): TraceBody | undefined {
    this.#readyAt = 0;
    const state = this.#actor.state();
    return state === undefined ? undefined : this.#sample(state, now);
  }

  #sample(state: unknown, now: Micros): TraceBody | undefined {
    if (state === this.#sampled || now < this.#readyAt) return undefined;
    this.#sampled = state;
    this.#sampledAt = now;
    const { value, context, machine } = state as Snapshot;
    const startedMs = performance.now();
    const { incarnation } = this.#actor;
    const shown = plainCopy(this.#actor.shown());
    this.isSystemActor = isSystemActor(shown);
    const body: Sample = {
      type: 'state',
      incarnation,
      machine: machine.id,
      value,
      context: (this.isSystemActor ? readableCopy : plainCopy)(context) ?? null,
      ...(shown !== undefined && { shown }),
    };
    const since = this.isSystemActor ? Math.max(this.#readyAt, now - BURST.micros) : now;
    const tookMicros = (performance.now() - startedMs) * 1000;
    // One slow sample usually means that the thread was preempted, not that the state is large.
    this.#readyAt = since + Math.round(Math.min(tookMicros, this.#tookMicros) * COST_FACTOR);
    this.#tookMicros = tookMicros;
    if (this.#hasSentChart) return body;
    this.#hasSentChart = true;
    return withChart(body, machine);
  }
}
