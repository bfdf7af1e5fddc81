/**
 * Finds the states of a key that reads observed. A read returns the whole value. So a state matters
 * only if a read returned it, or if appends lead from it to one that a read returned. All other
 * states are equivalent and are merged into `UNOBSERVED`. Two rules identify the remaining states
 * and their possible writers:
 *
 * - A state can exist only from the call of its write until a later write must have happened. The
 *   same string at a different time is a different state.
 * - If a read's value ends with an appended string, the rest of the value is a state that may have
 *   existed just before that append.
 *
 * If each value is written only once, every state has one writer and the search never backtracks.
 * It is then equivalent to the algorithm of Gibbons & Korach ("Testing shared memories", §4).
 */
import { BinaryHeap } from '../../../actors/binary-heap.js';
import { type Interval, overlapGroups } from './overlap-groups.js';
import { byCall } from './timeline.js';
import type { ValueOperations } from './value-operations.js';

/** Stands for every state that no read depends on. */
export const UNOBSERVED = 0;

/** A pseudo-write for the initial state, in which the key is missing. */
const INITIAL_WRITE = -1;

export interface Transition {
  readonly from: number;
  readonly to: number;
}

export interface ObservedStates {
  readonly initial: number;
  /** The number of states. They are numbered from 0 (`UNOBSERVED`) to `count` - 1. */
  readonly count: number;
  /**
   * For each operation, the state that it saw (a read) or creates (a put). It is 0 for an append.
   */
  readonly target: Int32Array;
  /** For each append, its transitions, except those that lead to `UNOBSERVED`. */
  readonly transitions: readonly (readonly Transition[])[];
  /** For each state, whether the key is missing in it. */
  readonly isMissing: readonly boolean[];
  /** For each state, the append that creates it if that is the only way to reach it; else -1. */
  readonly onlyWriter: Int32Array;
  /** For each state with an `onlyWriter`, the state before that append; else `UNOBSERVED`. */
  readonly onlyParent: Int32Array;
  /** For each state, whether every linearization passes through it. */
  readonly isCertain: readonly boolean[];
  /** A read of a value that no write could have produced in time, if there is one. */
  readonly phantom: number | undefined;
}

/** A write that may create a state, and the interval in which that state could exist. */
interface Offer extends Interval {
  readonly op: number;
}

/** An operation that requires a state: a read, or an append that leads to the state `child`. */
interface Demand extends Interval {
  readonly op: number;
  readonly child: number;
}

interface Writers {
  readonly puts: ReadonlyMap<string | null, readonly number[]>;
  readonly appends: ReadonlyMap<string, readonly number[]>;
  readonly appendLengths: readonly number[];
}

export function observedStates(operations: ValueOperations): ObservedStates {
  return new Observer(operations).observe();
}

class Observer {
  readonly #operations: ValueOperations;
  readonly #writers: Writers;
  /** For each write, the time by which its state must have been overwritten. */
  readonly #goneAt: Float64Array;
  readonly #startGoneAt: number;
  readonly #target: Int32Array;
  readonly #transitions: Transition[][];
  /**
   * This array and the next three are indexed by state. They hold whether the key is missing in the
   * state, the state's reads, its puts, and its incoming transitions.
   */
  readonly #isMissing: boolean[] = [false];
  readonly #reads: number[][] = [[]];
  readonly #puts: number[][] = [[]];
  readonly #into: { readonly op: number; readonly from: number }[][] = [[]];
  #initial = UNOBSERVED;

  constructor(operations: ValueOperations) {
    this.#operations = operations;
    const count = operations.kinds.length;
    this.#target = new Int32Array(count);
    this.#transitions = Array.from({ length: count }, () => NO_TRANSITIONS);
    this.#writers = writersOf(operations);
    this.#goneAt = new Float64Array(count);
    this.#startGoneAt = findEnds(operations, this.#goneAt);
  }

  observe(): ObservedStates {
    const demands = this.#readsByValue();
    // Process longer values first, because their appends add demands for shorter values.
    const queue = new BinaryHeap<string | null>((a, b) => lengthOf(a) > lengthOf(b));
    for (const value of demands.keys()) queue.push(value);
    for (let value = queue.pop(); value !== undefined; value = queue.pop()) {
      for (const parent of this.#group(value, demands.get(value) as Demand[])) {
        const [known, demand] = [demands.get(parent.value), parent.demand];
        if (known !== undefined) known.push(demand);
        else {
          demands.set(parent.value, [demand]);
          queue.push(parent.value);
        }
      }
    }
    return this.#conclude();
  }

  #readsByValue(): Map<string | null, Demand[]> {
    const { kinds, values, call, end } = this.#operations;
    const demands = new Map<string | null, Demand[]>();
    for (const [op, kind] of kinds.entries()) {
      if (kind !== 'read') continue;
      const value = values[op] as string | null;
      const demand = { start: call[op] as number, end: end[op] as number, op, child: UNOBSERVED };
      const others = demands.get(value);
      if (others === undefined) demands.set(value, [demand]);
      else others.push(demand);
    }
    return demands;
  }

  /**
   * Creates the states that have this value. An append that leads to one of these states requires
   * an earlier state with a shorter value. Returns the demands for those values.
   */
  #group(
    value: string | null,
    demands: Demand[],
  ): { readonly value: string | null; readonly demand: Demand }[] {
    const wanted: { value: string | null; demand: Demand }[] = [];
    const { call, end } = this.#operations;
    for (const group of overlapGroups(this.#offers(value), demands)) {
      const state = this.#addState(value);
      for (const { op, child } of group.demands) {
        if (child === UNOBSERVED) this.#addRead(state, op);
        else this.#addTransition(op, { from: state, to: child });
      }
      for (const { op } of group.offers) {
        if (op === INITIAL_WRITE) this.#initial = state;
        else if (this.#operations.kinds[op] === 'put') this.#addPut(state, op);
        else {
          const demand = { start: call[op] as number, end: end[op] as number, op, child: state };
          for (const parent of parentsOf(value as string, this.#operations.values[op] as string)) {
            wanted.push({ value: parent, demand });
          }
        }
      }
    }
    return wanted;
  }

  #addState(value: string | null): number {
    this.#reads.push([]);
    this.#puts.push([]);
    this.#into.push([]);
    return this.#isMissing.push(value === null) - 1;
  }

  #addRead(state: number, op: number): void {
    this.#target[op] = state;
    (this.#reads[state] as number[]).push(op);
  }

  #addPut(state: number, op: number): void {
    this.#target[op] = state;
    (this.#puts[state] as number[]).push(op);
  }

  #addTransition(op: number, transition: Transition): void {
    if (this.#transitions[op] === NO_TRANSITIONS) this.#transitions[op] = [];
    (this.#transitions[op] as Transition[]).push(transition);
    (this.#into[transition.to] as { op: number; from: number }[]).push({
      op,
      from: transition.from,
    });
  }

  #offers(value: string | null): Offer[] {
    const { puts, appends, appendLengths } = this.#writers;
    const offers: Offer[] = [];
    const offer = (op: number) =>
      offers.push({
        start: this.#operations.call[op] as number,
        end: this.#goneAt[op] as number,
        op,
      });
    for (const op of puts.get(value) ?? []) offer(op);
    if (value === null) {
      offers.push({ start: Number.NEGATIVE_INFINITY, end: this.#startGoneAt, op: INITIAL_WRITE });
      return offers;
    }
    for (const length of appendLengths) {
      // An empty append turns a missing key into '' and otherwise changes nothing.
      if (length > value.length || (length === 0 && value !== '')) continue;
      for (const op of appends.get(value.slice(value.length - length)) ?? []) offer(op);
    }
    return offers;
  }

  /**
   * Computes which states are reachable, and builds the result. States with shorter values are
   * visited first, because a state is reachable if an append leads to it from a reachable state.
   */
  #conclude(): ObservedStates {
    const count = this.#reads.length;
    const isReachable = Array.from({ length: count }, () => false);
    // States with longer values were created first, so the reverse order visits parents before
    // their children.
    for (let state = count - 1; state > UNOBSERVED; state--) {
      const into = (this.#into[state] as { op: number; from: number }[]).filter(
        ({ from }) => isReachable[from],
      );
      this.#into[state] = into;
      isReachable[state] =
        state === this.#initial || (this.#puts[state] as number[]).length > 0 || into.length > 0;
    }
    const phantomState = isReachable.findIndex(
      (reachable, state) => !reachable && (this.#reads[state] as number[]).length > 0,
    );
    const sole = this.#soleWriters(count);
    return {
      initial: this.#initial,
      count,
      target: this.#target,
      transitions: this.#transitions.map((all) =>
        all === NO_TRANSITIONS ? all : all.filter(({ from }) => isReachable[from]),
      ),
      isMissing: this.#isMissing,
      ...sole,
      isCertain: this.#certainStates(sole.onlyParent),
      phantom: phantomState < 0 ? undefined : this.#reads[phantomState]?.[0],
    };
  }

  #soleWriters(count: number): { onlyWriter: Int32Array; onlyParent: Int32Array } {
    const onlyWriter = new Int32Array(count).fill(-1);
    const onlyParent = new Int32Array(count).fill(UNOBSERVED);
    for (let state = 1; state < count; state++) {
      const [first, ...others] = this.#into[state] as { op: number; from: number }[];
      const isElse = state === this.#initial || (this.#puts[state] as number[]).length > 0;
      if (first === undefined || isElse || others.length > 0) continue;
      onlyWriter[state] = first.op;
      onlyParent[state] = first.from;
    }
    return { onlyWriter, onlyParent };
  }

  /** A state is certain if a read saw it, or if it is the only parent of a certain state. */
  #certainStates(onlyParent: Int32Array): boolean[] {
    const isCertain = this.#reads.map((reads) => reads.length > 0);
    for (let state = 1; state < isCertain.length; state++) {
      const parent = onlyParent[state] as number;
      if (isCertain[state] && parent !== UNOBSERVED) isCertain[parent] = true;
    }
    return isCertain;
  }
}

const NO_TRANSITIONS: Transition[] = [];

const lengthOf = (value: string | null): number => (value === null ? -1 : value.length);

/** Returns the values that a key may have held before an append produced `value`. */
function parentsOf(value: string, appended: string): readonly (string | null)[] {
  if (value.length > appended.length) return [value.slice(0, value.length - appended.length)];
  return value === '' ? [null] : ['', null];
}

function writersOf({ kinds, values }: ValueOperations): Writers {
  const puts = new Map<string | null, number[]>();
  const appends = new Map<string, number[]>();
  for (const [op, kind] of kinds.entries()) {
    if (kind === 'read') continue;
    const table = (kind === 'put' ? puts : appends) as Map<string | null, number[]>;
    const value = values[op] as string | null;
    const others = table.get(value);
    if (others === undefined) table.set(value, [op]);
    else others.push(op);
  }
  const appendLengths = [...new Set([...appends.keys()].map((value) => value.length))];
  return { puts, appends, appendLengths };
}

/**
 * Fills `goneAt` with the time by which each write must have been overwritten. For a write W, this
 * is the earliest return among the writes that were called after W returned. Returns the
 * corresponding time for the initial state.
 */
function findEnds(operations: ValueOperations, goneAt: Float64Array): number {
  const { kinds, values, call, end } = operations;
  const writes = byCall(operations).filter(
    (op) => kinds[op] === 'put' || (kinds[op] === 'append' && values[op] !== ''),
  );
  /** For each index in `writes`, the earliest return among the writes from that index on. */
  const firstReturn = new Float64Array(writes.length + 1).fill(Number.POSITIVE_INFINITY);
  for (let at = writes.length - 1; at >= 0; at--) {
    const own = end[writes[at] as number] as number;
    firstReturn[at] = Math.min(own, firstReturn[at + 1] as number);
  }
  for (const [op, kind] of kinds.entries()) {
    if (kind === 'read') continue;
    let [low, high] = [0, writes.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((call[writes[middle] as number] as number) > (end[op] as number)) high = middle;
      else low = middle + 1;
    }
    goneAt[op] = firstReturn[low] as number;
  }
  return firstReturn[0] as number;
}
