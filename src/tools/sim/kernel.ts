/**
 * The simulator's event loop: virtual time, the event queue, seeded random streams and the trace
 * hash.
 *
 * Events at the same instant run in an order that the seed determines, so that different seeds
 * explore different interleavings. With `order: 'fifo'` they run in the order of scheduling.
 */

import type { Observation } from '../../../actors/actor.js';
import { BinaryHeap } from '../../../actors/binary-heap.js';
import type { Address, Micros } from '../../../actors/ports.js';
import { type LimitOverrides, withLimits } from '../../../machines/limits.js';
import { type Prng, type Seed, stream } from '../../runtime/random/prng.js';
import { TraceHash } from '../../runtime/trace/hash.js';
import type { Recorder, TraceBody } from '../../runtime/trace/record.js';
import { Choices } from './choices.js';

/**
 * Limits that stop a runaway simulation. Reaching one is a violation named `watchdog.<field>`.
 *
 * @example
 * const watchdogs: Partial<Watchdogs> = { events: 100 };
 * simulate({ scenario: 'raft', seed: 1, watchdogs }).violations[0]?.invariant; // 'watchdog.events'
 */
export interface Watchdogs {
  /** The maximum number of events in a run. */
  readonly events: number;
  /** The maximum virtual time of a run. */
  readonly simMicros: Micros;
  /** The maximum number of events at one instant. It detects loops that never advance time. */
  readonly eventsAtOnce: number;
}

const WATCHDOGS: Watchdogs = {
  events: 20_000_000,
  simMicros: 24 * 3600 * 1_000_000,
  eventsAtOnce: 100_000,
};

const SOON_MICROS = 2000;

export interface KernelOptions {
  readonly seed: Seed;
  /** The order of events at the same instant. Default `random`. */
  readonly order?: 'random' | 'fifo';
  readonly recorder?: Recorder | undefined;
  readonly watchdogs?: Partial<Watchdogs>;
}

/**
 * A failed invariant. A run stops after the event that caused the first violation.
 *
 * @example
 * const { violations } = simulate({ scenario: 'exactly-once', seed: 7, bug: 'answers-early' });
 * const first: Violation | undefined = violations[0];
 * console.log(first?.invariant); // ledger.acknowledged
 */
export interface Violation {
  readonly invariant: string;
  readonly detail: string;
  /** The number of events handled, including the one that caused the violation. */
  readonly step: number;
  readonly atMicros: Micros;
}

export interface ScheduledEvent {
  readonly at: Micros;
  readonly tie: number;
  readonly sequence: number;
  /** Set to undefined to cancel. */
  run: (() => void) | undefined;
}

/**
 * A check that runs after every event. It returns a description of the violation, or undefined.
 *
 * @example
 * const sim = new Simulation({ seed: 1 });
 * const isEarly: Invariant = () => (sim.now < 5_000_000 ? undefined : 'took too long');
 * sim.invariant('deadline', isEarly);
 */
export type Invariant = () => string | undefined;

/** Receives the details that a story needs and a trace does not have. */
export interface Narrator {
  step(actor: Address, observation: Observation): void;
  /** `from` draws an arrow from that sender. */
  say(actor: Address, text: string, from?: Address): void;
  /** Reports a change of an actor's state that is no step, such as a migration. */
  stateReplaced?(actor: Address, state: unknown): void;
  /** Reports a change of a shard's state in a group. One step of a replica can make several. */
  shardMoved?(move: ShardMove): void;
  /** Receives the actors on whose states the coming violation depends. */
  blame?(actors: readonly Address[]): void;
  afterEvent(): void;
}

/** @internal */
export interface ShardMove {
  readonly gid: number;
  readonly shard: number;
  readonly event: string;
  readonly to: string;
}

/** @internal */
export class Kernel {
  readonly seed: Seed;
  readonly hash = new TraceHash();
  readonly recorder: Recorder | undefined;
  readonly violations: Violation[] = [];
  readonly choices = new Choices();
  /** The size limits of this run. Undefined selects the production values. */
  limits: LimitOverrides | undefined;
  /** It receives steps only if the run also has a recorder. */
  narrator: Narrator | undefined;
  /**
   * An invariant with several causes sets this when it fails. The shrinker accepts a smaller run
   * only if the function returns the same text there.
   */
  fingerprint: (() => string) | undefined;
  /**
   * The events that are due soon. They have their own small heap, separate from the many long
   * timeouts.
   */
  readonly #soon = new BinaryHeap<ScheduledEvent>(isBefore);
  readonly #later = new BinaryHeap<ScheduledEvent>(isBefore);
  readonly #schedule: Prng | undefined;
  readonly #watchdogs: Watchdogs;
  readonly #invariants: { readonly name: string; readonly check: Invariant }[] = [];
  readonly #sometimes = new Map<string, number>();
  readonly #streams = new Map<string, Prng>();
  #variant = 0;
  #now: Micros = 0;
  #sequence = 0;
  #steps = 0;
  #atOnce = 0;

  constructor(options: KernelOptions) {
    this.seed = options.seed;
    this.recorder = options.recorder;
    this.#watchdogs = { ...WATCHDOGS, ...options.watchdogs };
    if (options.order !== 'fifo') this.#schedule = this.stream('sched');
  }

  /** Virtual time. */
  get now(): Micros {
    return this.#now;
  }

  /** The number of events handled. */
  get steps(): number {
    return this.#steps;
  }

  /**
   * Creates the named random stream, whose values are added to the trace hash. Each name can be
   * used only once.
   */
  stream(name: string): Prng {
    if (this.#streams.has(name)) throw new Error(`the stream '${name}' is in use`);
    const random = stream(this.seed, name, this.tap(name));
    this.#streams.set(name, random);
    this.#reseed(random);
    return random;
  }

  /** Gives all present and future streams other values. Variant 0 changes nothing. */
  vary(variant: number): void {
    this.#variant = variant;
    for (const random of this.#streams.values()) this.#reseed(random);
  }

  #reseed(random: Prng): void {
    if (this.#variant > 0) random.seek(random.uint32(), random.uint32(), this.#variant);
  }

  /** Returns a callback that adds a stream's random values to the trace hash. */
  tap(name: string): (value: number) => void {
    const { hash } = this;
    const id = nameId(name);
    return (value) => hash.fold(id ^ value);
  }

  /** Returns a key that orders simultaneous events. Equal keys keep the scheduling order. */
  drawTie(): number {
    // Shift to signed 32 bits, which V8 stores unboxed. This preserves the order.
    return (this.#schedule?.uint32() ?? 0) ^ 0x80000000;
  }

  /** Schedules `run` at virtual time `at`, which must not be in the past. */
  at(at: Micros, run: () => void, tie = this.drawTie()): ScheduledEvent {
    if (!Number.isSafeInteger(at) || at < this.#now) {
      throw new RangeError(`an event time must be an integer of at least ${this.#now}, not ${at}`);
    }
    const event: ScheduledEvent = { at, tie, sequence: this.#sequence++, run };
    (at - this.#now <= SOON_MICROS ? this.#soon : this.#later).push(event);
    return event;
  }

  /** Schedules `run` after a delay. */
  after(delayMicros: Micros, run: () => void): ScheduledEvent {
    return this.at(this.#now + delayMicros, run);
  }

  record(actor: Address, body: TraceBody): void {
    this.recorder?.record(this.#now, actor, body);
  }

  /** Registers a check that runs after every event. Failures are reported under `name`. */
  invariant(name: string, check: Invariant): void {
    this.#invariants.push({ name, check });
  }

  violate(invariant: string, detail: string): void {
    this.violations.push({ invariant, detail, step: this.#steps, atMicros: this.#now });
    this.record('', { type: 'violation', invariant, detail });
  }

  /** Counts an occurrence of a rare state that a large batch of seeds should reach. */
  sometimes(what: string, count = 1): void {
    this.#sometimes.set(what, (this.#sometimes.get(what) ?? 0) + count);
  }

  /** The counts of `sometimes`, by name. */
  sometimesCounts(): ReadonlyMap<string, number> {
    return this.#sometimes;
  }

  /** Returns the time of the next event, or undefined if the queue is empty. */
  nextAt(): Micros | undefined {
    return this.#nextHeap().peek()?.at;
  }

  /** Returns the heap that holds the next event. */
  #nextHeap(): BinaryHeap<ScheduledEvent> {
    const soon = firstOf(this.#soon);
    const later = firstOf(this.#later);
    const isSoon = later === undefined || (soon !== undefined && isBefore(soon, later));
    return isSoon ? this.#soon : this.#later;
  }

  /**
   * Handles one event and checks the invariants. Returns false if the queue is empty or an
   * invariant has failed.
   */
  step(): boolean {
    return this.enter(() => this.#step());
  }

  /** Calls simulated code with the limits of this run. Needed only between events. */
  enter<T>(run: () => T): T {
    return withLimits(this.limits, run);
  }

  #step(): boolean {
    const event = this.violations.length > 0 ? undefined : this.#nextHeap().pop();
    if (event === undefined) return false;
    const { at } = event;
    this.#atOnce = at === this.#now ? this.#atOnce + 1 : 0;
    this.#now = at;
    this.#steps++;
    event.run?.();
    this.narrator?.afterEvent();
    this.#watch();
    for (const { name, check } of this.#invariants) {
      const detail = check();
      if (detail !== undefined) this.violate(name, detail);
    }
    return this.violations.length === 0;
  }

  /**
   * Handles all events up to `until` and advances the clock to that time. Returns false after a
   * violation.
   */
  runUntil(until: Micros): boolean {
    for (;;) {
      const at = this.nextAt();
      if (at === undefined || at > until) break;
      if (!this.step()) return false;
    }
    this.#now = Math.max(this.#now, until);
    return this.violations.length === 0;
  }

  /** Advances the clock to `at` without handling events. Throws if an event is due earlier. */
  passTo(at: Micros): void {
    const next = this.nextAt();
    if (next !== undefined && next < at) throw new RangeError(`an event is due before ${at}`);
    this.#now = Math.max(this.#now, at);
  }

  #watch(): void {
    const { events, simMicros, eventsAtOnce } = this.#watchdogs;
    if (this.#atOnce >= eventsAtOnce) {
      this.violate('watchdog.eventsAtOnce', `${eventsAtOnce} events at ${this.#now} µs`);
    } else if (this.#steps >= events) {
      this.violate('watchdog.events', `${events} events`);
    } else if (this.#now > simMicros) {
      this.violate('watchdog.simMicros', `more than ${simMicros} µs of virtual time`);
    }
  }
}

/** Discards cancelled events at the top of the heap, and returns the first live one. */
function firstOf(heap: BinaryHeap<ScheduledEvent>): ScheduledEvent | undefined {
  while (heap.size > 0 && heap.peek()?.run === undefined) heap.pop();
  return heap.peek();
}

function isBefore(a: ScheduledEvent, b: ScheduledEvent): boolean {
  if (a.at !== b.at) return a.at < b.at;
  return a.tie !== b.tie ? a.tie < b.tie : a.sequence < b.sequence;
}

/** Hashes a stream name with 32-bit FNV-1a, to distinguish streams in the trace hash. */
function nameId(name: string): number {
  let id = 0x811c9dc5;
  for (let i = 0; i < name.length; i++) id = Math.imul(id ^ name.charCodeAt(i), 0x01000193);
  return id;
}
