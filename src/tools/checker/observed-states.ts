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
import { type Group, type Interval, overlapGroups } from './overlap-groups.js';
import { byCall, indexAfter } from './timeline.js';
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

interface State {
  readonly isMissing: boolean;
  /** Whether it is the initial state, or a put creates it. */
  isWritten: boolean;
  /** One of the reads that saw it. */
  read: number | undefined;
  /** The appends that lead to it, each with the state before. */
  readonly into: { readonly op: number; readonly from: number }[];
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
  /** Indexed by the state's number. */
  readonly #states: State[] = [{ isMissing: false, isWritten: false, read: undefined, into: [] }];
  readonly #demands = new Map<string | null, Demand[]>();
  /** Longer values come first, because their appends add demands for shorter values. */
  readonly #queue = new BinaryHeap<string | null>((a, b) => lengthOf(a) > lengthOf(b));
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
    const { kinds, values } = this.#operations;
    for (const [op, kind] of kinds.entries()) {
      if (kind === 'read') this.#addDemand(values[op] as string | null, op, UNOBSERVED);
    }
    for (let value = this.#queue.pop(); value !== undefined; value = this.#queue.pop()) {
      const groups = overlapGroups(this.#offers(value), this.#demands.get(value) as Demand[]);
      for (const group of groups) this.#addState(value, group);
    }
    return this.#conclude();
  }

  #addDemand(value: string | null, op: number, child: number): void {
    const { call, end } = this.#operations;
    const demand = { start: call[op] as number, end: end[op] as number, op, child };
    const others = this.#demands.get(value);
    if (others === undefined) {
      this.#demands.set(value, [demand]);
      this.#queue.push(value);
    } else others.push(demand);
  }

  /** Creates a state. An append that leads to it demands an earlier state with a shorter value. */
  #addState(value: string | null, { offers, demands }: Group<Offer, Demand>): void {
    const { kinds, values } = this.#operations;
    const state: State = { isMissing: value === null, isWritten: false, read: undefined, into: [] };
    const number = this.#states.push(state) - 1;
    for (const { op, child } of demands) {
      if (child === UNOBSERVED) {
        this.#target[op] = number;
        state.read ??= op;
      } else this.#addTransition(op, { from: number, to: child });
    }
    for (const { op } of offers) {
      state.isWritten ||= op === INITIAL_WRITE || kinds[op] === 'put';
      if (op === INITIAL_WRITE) this.#initial = number;
      else if (kinds[op] === 'put') this.#target[op] = number;
      else {
        const parents = parentsOf(value as string, values[op] as string);
        for (const parent of parents) this.#addDemand(parent, op, number);
      }
    }
  }

  #addTransition(op: number, transition: Transition): void {
    if (this.#transitions[op] === NO_TRANSITIONS) this.#transitions[op] = [];
    (this.#transitions[op] as Transition[]).push(transition);
    (this.#states[transition.to] as State).into.push({ op, from: transition.from });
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
    const states = this.#states;
    const count = states.length;
    const onlyWriter = new Int32Array(count).fill(-1);
    const onlyParent = new Int32Array(count).fill(UNOBSERVED);
    const isReachable = Array.from({ length: count }, () => false);
    // States with longer values were created first, so the reverse order visits parents before
    // their children.
    for (let state = count - 1; state > UNOBSERVED; state--) {
      const { isWritten, into } = states[state] as State;
      const [first, second] = into.filter(({ from }) => isReachable[from]);
      isReachable[state] = isWritten || first !== undefined;
      if (isWritten || first === undefined || second !== undefined) continue;
      onlyWriter[state] = first.op;
      onlyParent[state] = first.from;
    }
    return {
      initial: this.#initial,
      count,
      target: this.#target,
      transitions: this.#transitions.map((all) =>
        all === NO_TRANSITIONS ? all : all.filter(({ from }) => isReachable[from]),
      ),
      isMissing: states.map(({ isMissing }) => isMissing),
      onlyWriter,
      onlyParent,
      isCertain: this.#certainStates(onlyParent),
      phantom: states.find(({ read }, state) => read !== undefined && !isReachable[state])?.read,
    };
  }

  /** A state is certain if a read saw it, or if it is the only parent of a certain state. */
  #certainStates(onlyParent: Int32Array): boolean[] {
    const isCertain = this.#states.map(({ read }) => read !== undefined);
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
    goneAt[op] = firstReturn[indexAfter(writes, call, end[op] as number)] as number;
  }
  return firstReturn[0] as number;
}
