/**
 * Searches for a linearization of one part of a history. It uses the algorithm of Wing & Gong
 * ("Testing and verifying concurrent objects") with Lowe's improvements: an operation is linearized
 * only when a return requires it (just in time), and visited configurations are memoized.
 *
 * The search walks through the calls and returns. A call puts its operation in flight. A return can
 * be passed if its operation has been linearized. Otherwise the search must choose an in-flight
 * operation to linearize next, and it backtracks to this decision if the choice fails.
 *
 * Subclasses model the state. `settle` linearizes operations that are always safe to take,
 * `propose` orders the remaining candidates, and `apply` rejects dead ends. Just after a moment
 * with no operation in flight, a configuration is determined by the state alone, so the table holds
 * the set of possible states at each such point.
 */
import { ConfigurationTable } from './configuration-table.js';
import { type Spans, type Timeline, timelineOf } from './timeline.js';

/** The source of a search's steps. `spend` returns false when there are none left. */
export interface Allowance {
  spend(): boolean;
}

export type SearchOutcome = 'linearizable' | 'violation' | 'unknown';

/** A decision point that the search can backtrack to. */
interface Frame {
  readonly position: number;
  readonly state: number;
  readonly orderCount: number;
  readonly mask: Int32Array;
  readonly candidates: readonly number[];
  tried: number;
}

export abstract class JitSearch {
  /** The current state, as a number that the subclass assigns. */
  protected state: number;
  protected readonly end: Float64Array;
  protected readonly slotOf: Int32Array;
  /** For each slot, the in-flight operation in it, or -1. */
  protected readonly inFlight: Int32Array;
  readonly #events: Int32Array;
  /** A bitmask of the slots whose operation has been linearized. */
  #mask: Int32Array;
  #position = 0;
  /** The linearization so far. `#before` holds the state before each of its operations. */
  readonly #order: number[] = [];
  readonly #before: number[] = [];
  readonly #frames: Frame[] = [];
  readonly #seen: ConfigurationTable;
  #outcome: SearchOutcome = 'unknown';

  protected constructor(spans: Spans, initialState: number, isIgnored?: Uint8Array) {
    const timeline: Timeline = timelineOf(spans, isIgnored);
    this.end = spans.end;
    this.#events = timeline.events;
    this.slotOf = timeline.slotOf;
    this.inFlight = new Int32Array(timeline.slotCount).fill(-1);
    const words = Math.max(1, Math.ceil(timeline.slotCount / 32));
    this.#mask = new Int32Array(words);
    this.#seen = new ConfigurationTable(words);
    this.state = initialState;
  }

  /** The linearization found, as operation indices. */
  get order(): readonly number[] {
    return this.#order;
  }

  /** Searches until it has a verdict or the allowance runs out. A later call resumes the search. */
  run(allowance: Allowance): SearchOutcome {
    while (this.#outcome === 'unknown') {
      if (!this.#followEvents()) this.#outcome = 'linearizable';
      else if (!allowance.spend()) return 'unknown';
      else if (!this.#decide()) this.#outcome = 'violation';
    }
    return this.#outcome;
  }

  /** Linearizes the operations that are always safe to take now. `due` must return next. */
  protected abstract settle(due: number): void;

  /** Returns the operations that could be linearized next, most promising first. */
  protected abstract propose(due: number): number[];

  /**
   * Applies an operation to the state. Returns false at a dead end; the caller then calls `undo`.
   */
  protected abstract apply(op: number): boolean;

  protected abstract undo(op: number, before: number): void;

  /** Called at each new decision point. `explain.ts` uses it to collect partial orders. */
  protected onStuck(_due: number): void {}

  /** The operation whose return the search is waiting to pass. */
  protected get due(): number {
    return ~(this.#events[this.#position] as number);
  }

  protected isDone(op: number): boolean {
    const slot = this.slotOf[op] as number;
    return ((this.#mask[slot >> 5] as number) & (1 << (slot & 31))) !== 0;
  }

  /** Linearizes an in-flight operation. At a dead end, returns false and changes nothing. */
  protected take(op: number): boolean {
    const { state } = this;
    if (!this.apply(op)) {
      this.undo(op, state);
      this.state = state;
      return false;
    }
    const slot = this.slotOf[op] as number;
    this.#mask[slot >> 5] = (this.#mask[slot >> 5] as number) | (1 << (slot & 31));
    this.#order.push(op);
    this.#before.push(state);
    return true;
  }

  protected get takenCount(): number {
    return this.#order.length;
  }

  /** Undoes operations until `count` remain. It must not go back past the current decision. */
  protected takeBack(count: number): void {
    while (this.#order.length > count) {
      const slot = this.slotOf[this.#unwind()] as number;
      this.#mask[slot >> 5] = (this.#mask[slot >> 5] as number) & ~(1 << (slot & 31));
    }
  }

  #unwind(): number {
    const op = this.#order.pop() as number;
    const before = this.#before.pop() as number;
    this.undo(op, before);
    this.state = before;
    return op;
  }

  /** Advances to the next return whose operation is not linearized. Returns false at the end. */
  #followEvents(): boolean {
    const events = this.#events;
    for (; this.#position < events.length; this.#position++) {
      const event = events[this.#position] as number;
      if (event >= 0) {
        this.inFlight[this.slotOf[event] as number] = event;
        continue;
      }
      const slot = this.slotOf[~event] as number;
      const bit = 1 << (slot & 31);
      const word = this.#mask[slot >> 5] as number;
      if ((word & bit) === 0) return true;
      this.#mask[slot >> 5] = word & ~bit;
      this.inFlight[slot] = -1;
    }
    return false;
  }

  /**
   * Linearizes at least one operation, backtracking if needed. Returns false if none is possible.
   */
  #decide(): boolean {
    const { due } = this;
    this.settle(due);
    if (this.isDone(due)) return true;
    if (this.#seen.add(this.#position, this.state, this.#mask)) {
      this.#frames.push({
        position: this.#position,
        state: this.state,
        orderCount: this.#order.length,
        mask: this.#mask.slice(),
        candidates: this.propose(due),
        tried: 0,
      });
      this.onStuck(due);
    }
    return this.#tryNext();
  }

  #tryNext(): boolean {
    for (let frame = this.#frames.at(-1); frame !== undefined; frame = this.#frames.at(-1)) {
      this.#returnTo(frame);
      while (frame.tried < frame.candidates.length) {
        if (this.take(frame.candidates[frame.tried++] as number)) return true;
      }
      this.#frames.pop();
    }
    return false;
  }

  #returnTo(frame: Frame): void {
    while (this.#position > frame.position) {
      const event = this.#events[--this.#position] as number;
      if (event >= 0) this.inFlight[this.slotOf[event] as number] = -1;
      else this.inFlight[this.slotOf[~event] as number] = ~event;
    }
    while (this.#order.length > frame.orderCount) this.#unwind();
    this.state = frame.state;
    this.#mask.set(frame.mask);
  }
}
