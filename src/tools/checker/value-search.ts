/**
 * The fast search for the `kv` and `register` models, based on the states that reads observed. It
 * extends `jit-search.ts` with five pruning rules, none of which loses a linearization:
 *
 * - An in-flight read that matches the current state is linearized immediately.
 * - A state that a read still needs is not left, unless a write can restore it in time.
 * - A write is rejected if an in-flight read could then not see its state in time.
 * - Among equivalent writes, the one that must return first goes first.
 * - If nothing depends on the current state, any step to another such state is taken: an
 *   unobserved write, or a write whose reads and dependent appends are all in flight.
 */
import { type Allowance, JitSearch, type SearchOutcome } from './jit-search.js';
import {
  type ObservedStates,
  observedStates,
  type Transition,
  UNOBSERVED,
} from './observed-states.js';
import { byCall, indexAfter } from './timeline.js';
import type { ValueOperations } from './value-operations.js';

const READ = 0;
const PUT = 1;
const APPEND = 2;

export class ValueSearch extends JitSearch {
  readonly #states: ObservedStates;
  readonly #kinds: Uint8Array;
  /** Marks appends of '', which change the state only if the key is missing. */
  readonly #isEmpty: Uint8Array;
  /** Marks the writes that lead to `UNOBSERVED` from every state. */
  readonly #isSilent: Uint8Array;
  /** For each write, the states that it may create. `#takes` holds their source states. */
  readonly #makes: readonly (readonly number[])[];
  readonly #takes: readonly (readonly number[])[];
  /** For each write, its equivalence class; see `writeKinds`. */
  readonly #kindOf: Int32Array;
  /** For each state, the number of its reads that are not yet linearized. */
  readonly #reads: Int32Array;
  /**
   * For each state, the number of its outstanding reads, plus the number of states that must still
   * be reached from it (see `ObservedStates.isCertain`).
   */
  readonly #needs: Int32Array;
  /** For each state, the number of remaining writes that may create it. */
  readonly #writers: Int32Array;
  readonly #operations: ValueOperations;
  /** Built lazily, because it is rarely needed when each value is written only once. */
  #users: StateUsers | undefined;
  /** The write that is being applied. */
  #taking = -1;
  /** For each state, the number of remaining appends that lead from it to an observed state. */
  readonly #followers: Int32Array;

  constructor(operations: ValueOperations) {
    const states = observedStates(operations);
    const isSilent = silentWrites(operations, states);
    const isIgnored = isSilent.map((silent, op) =>
      silent === 1 && operations.end[op] === Number.POSITIVE_INFINITY ? 1 : 0,
    );
    super(operations, states.initial, isIgnored);
    this.#states = states;
    this.#isSilent = isSilent;
    const { kinds, values } = operations;
    this.#kinds = Uint8Array.from(kinds, (kind) =>
      kind === 'read' ? READ : kind === 'put' ? PUT : APPEND,
    );
    this.#isEmpty = Uint8Array.from(kinds, (kind, op) =>
      kind === 'append' && values[op] === '' ? 1 : 0,
    );
    const { target, transitions } = states;
    this.#makes = kinds.map((kind, op) => {
      if (kind === 'append') return distinct(transitions[op] ?? [], ({ to }) => to);
      return kind === 'put' && target[op] !== UNOBSERVED ? [target[op] as number] : NONE;
    });
    this.#takes = transitions.map((all) => distinct(all, ({ from }) => from));
    this.#kindOf = writeKinds(operations, states, isSilent);
    this.#operations = operations;
    this.#reads = new Int32Array(states.count);
    this.#needs = new Int32Array(states.count);
    this.#writers = new Int32Array(states.count);
    this.#followers = new Int32Array(states.count);
    for (const [op, kind] of kinds.entries()) {
      if (kind === 'read') this.#countRead(target[op] as number, 1);
      else this.#countWrite(op, 1);
    }
  }

  /** Fails without searching if a read saw a value that no write could have produced in time. */
  override run(allowance: Allowance): SearchOutcome {
    return this.#states.phantom === undefined ? super.run(allowance) : 'violation';
  }

  protected override settle(due: number): void {
    for (;;) {
      this.#takeReads();
      if (this.isDone(due)) return;
      if (!this.#takeCertain() && !this.#takeFree()) return;
    }
  }

  protected override propose(due: number): number[] {
    const { state } = this;
    const ways = new Map<number, number>();
    let hasSilent = false;
    for (const op of this.inFlight) {
      if (op < 0 || this.#kinds[op] === READ || this.isDone(op)) continue;
      if (this.#isSilent[op] === 1) hasSilent = true;
      const kind = this.#kindOf[op] as number;
      const other = ways.get(kind);
      if (other === undefined || (this.end[op] as number) < (this.end[other] as number)) {
        ways.set(kind, op);
      }
    }
    const goal = this.#goalOf(due);
    const rank = (op: number): number => {
      if (op === due) return -2;
      return goal !== UNOBSERVED && this.#next(op) === goal ? -1 : (this.end[op] as number);
    };
    // It is always safe to linearize an unobserved write just before a write that abandons the
    // current state. So while an unobserved write is available, do not propose such writes.
    const isProposed = (op: number): boolean => {
      if (!hasSilent || this.#isSilent[op] === 1) return true;
      const next = this.#next(op);
      return next === state || (next !== UNOBSERVED && this.#kinds[op] === APPEND);
    };
    return [...ways.values()].filter(isProposed).sort((a, b) => (rank(a) < rank(b) ? -1 : 1));
  }

  protected override apply(op: number): boolean {
    const { state } = this;
    if (this.#kinds[op] === READ) {
      this.#countRead(state, -1);
      return true;
    }
    const next = this.#next(op);
    this.#countWrite(op, -1);
    this.#taking = op;
    for (const made of this.#makes[op] as readonly number[]) {
      if (made === next || made === state) continue;
      if (this.#isCertainBy(made, op) || this.#isLost(made)) return false;
    }
    if (next !== state && this.#isLost(state)) return false;
    this.state = next;
    return this.#canServeReads();
  }

  protected override undo(op: number, before: number): void {
    if (this.#kinds[op] === READ) this.#countRead(before, 1);
    else this.#countWrite(op, 1);
  }

  /** Returns the state after a write. */
  #next(op: number): number {
    const { state } = this;
    if (this.#kinds[op] === PUT) return this.#states.target[op] as number;
    for (const { from, to } of this.#states.transitions[op] as ObservedStates['transitions'][0]) {
      if (from === state) return to;
    }
    return this.#isEmpty[op] === 1 && !this.#states.isMissing[state] ? state : UNOBSERVED;
  }

  /** True if the state is still needed but no remaining write can create it in time. */
  #isLost(state: number): boolean {
    if (this.#needs[state] === 0) return false;
    return this.#writers[state] === 0 || !this.#canRecur(state);
  }

  /** True if every in-flight read can still see its state before it returns. */
  #canServeReads(): boolean {
    for (const op of this.inFlight) {
      if (op < 0 || this.#kinds[op] !== READ || this.isDone(op)) continue;
      const target = this.#states.target[op] as number;
      if (!this.#canReach(target, this.end[op] as number, 0)) return false;
    }
    return true;
  }

  /** True if the remaining writes may reach the state by `until`. When in doubt, returns true. */
  #canReach(state: number, until: number, depth: number): boolean {
    if (state === this.state || depth > 4) return true;
    for (const op of this.inFlight) {
      if (op < 0 || op === this.#taking || this.isDone(op)) continue;
      if (this.#canLead(op, state, until, depth)) return true;
    }
    const writers = this.#stateUsers().writers[state] as readonly number[];
    const now = this.end[this.due] as number;
    for (let at = indexAfter(writers, this.#operations.call, now); ; at++) {
      const op = writers[at];
      if (op === undefined || (this.#operations.call[op] as number) > until) return false;
      if (this.#canLead(op, state, until, depth)) return true;
    }
  }

  #canLead(op: number, state: number, until: number, depth: number): boolean {
    if (this.#kinds[op] === PUT) return this.#states.target[op] === state;
    if (this.#kinds[op] === READ) return false;
    for (const { from, to } of this.#states.transitions[op] as ObservedStates['transitions'][0]) {
      if (to === state && this.#canReach(from, until, depth + 1)) return true;
    }
    return false;
  }

  #stateUsers(): StateUsers {
    this.#users ??= stateUsers(this.#operations, this.#states, this.#makes);
    return this.#users;
  }

  /** True if a remaining write can recreate the state before its next read must return. */
  #canRecur(state: number): boolean {
    const now = this.end[this.due] as number;
    const calls = this.#operations.call;
    const reads = this.#stateUsers().reads[state] as readonly number[];
    const next = reads[indexAfter(reads, calls, now)];
    let until = next === undefined ? Number.POSITIVE_INFINITY : (this.end[next] as number);
    let canMake = false;
    for (const op of this.inFlight) {
      if (op < 0 || this.isDone(op)) continue;
      if (this.#kinds[op] === READ) {
        if (this.#states.target[op] === state) until = Math.min(until, this.end[op] as number);
      } else if (op !== this.#taking && (this.#makes[op] as readonly number[]).includes(state)) {
        canMake = true;
      }
    }
    if (canMake) return true;
    const writers = this.#stateUsers().writers[state] as readonly number[];
    const writer = writers[indexAfter(writers, calls, now)];
    return writer !== undefined && (calls[writer] as number) <= until;
  }

  /** True if every linearization passes through the state, and only `op` can create it. */
  #isCertainBy(state: number, op: number): boolean {
    return this.#states.onlyWriter[state] === op && this.#states.isCertain[state] === true;
  }

  #takeReads(): void {
    for (const op of this.inFlight) {
      if (op < 0 || this.isDone(op)) continue;
      const changesNothing =
        this.#kinds[op] === READ
          ? this.#states.target[op] === this.state
          : this.#isEmpty[op] === 1 &&
            (this.#makes[op] as readonly number[]).length === 0 &&
            !this.#states.isMissing[this.state];
      if (changesNothing) this.take(op);
    }
  }

  /**
   * Linearizes the append that must come next, if the current state has no other use and cannot
   * occur again.
   */
  #takeCertain(): boolean {
    const { state } = this;
    if (this.#reads[state] !== 0 || this.#needs[state] !== 1 || this.#writers[state] !== 0) {
      return false;
    }
    for (const op of this.inFlight) {
      if (op < 0 || this.#kinds[op] !== APPEND || this.isDone(op)) continue;
      const next = this.#next(op);
      const isNext = this.#states.onlyParent[next] === state && this.#isCertainBy(next, op);
      if (isNext) return this.take(op);
    }
    return false;
  }

  /** True if nothing depends on the current state: it has no reads or observed appends left. */
  #isFree(): boolean {
    return this.#reads[this.state] === 0 && this.#followers[this.state] === 0;
  }

  #takeFree(): boolean {
    if (!this.#isFree()) return false;
    for (const op of this.inFlight) {
      if (op >= 0 && this.#isSilent[op] === 1 && !this.isDone(op)) return this.take(op);
    }
    for (const op of this.inFlight) {
      if (op < 0 || this.#kinds[op] !== PUT || this.isDone(op)) continue;
      if (this.#takeBlock(op)) return true;
    }
    return false;
  }

  /**
   * Linearizes a put together with all operations that depend on it, provided that they are all in
   * flight. Otherwise linearizes nothing.
   */
  #takeBlock(put: number): boolean {
    const start = this.takenCount;
    let next: number | undefined = put;
    while (next !== undefined && this.take(next)) {
      this.#takeReads();
      if (this.#isFree()) return true;
      next = this.#onlyFollower();
    }
    this.takeBack(start);
    return false;
  }

  /**
   * Returns the state's only remaining append, if it is in flight and applies to no other state.
   */
  #onlyFollower(): number | undefined {
    const { state } = this;
    if (this.#reads[state] !== 0 || this.#followers[state] !== 1) return undefined;
    for (const op of this.inFlight) {
      if (op < 0 || this.isDone(op)) continue;
      const takes = this.#takes[op] as readonly number[];
      if (takes.length === 1 && takes[0] === state) return op;
    }
    return undefined;
  }

  /** Returns the next state on the path to the state that the due operation needs. */
  #goalOf(due: number): number {
    const takes = this.#takes[due] as readonly number[];
    let goal = this.#kinds[due] === READ ? this.#states.target[due] : takes[0];
    if (goal === undefined) return UNOBSERVED;
    for (;;) {
      const parent = this.#states.onlyParent[goal] as number;
      if (parent === UNOBSERVED || parent === this.state) return goal;
      goal = parent;
    }
  }

  #countRead(state: number, change: number): void {
    this.#reads[state] = (this.#reads[state] as number) + change;
    this.#needs[state] = (this.#needs[state] as number) + change;
  }

  #countWrite(op: number, change: number): void {
    for (const made of this.#makes[op] as readonly number[]) {
      this.#writers[made] = (this.#writers[made] as number) + change;
      if (!this.#isCertainBy(made, op)) continue;
      const parent = this.#states.onlyParent[made] as number;
      this.#needs[parent] = (this.#needs[parent] as number) + change;
    }
    for (const taken of this.#takes[op] as readonly number[]) {
      this.#followers[taken] = (this.#followers[taken] as number) + change;
    }
  }
}

/** For each state, its reads and the writes that may create it, sorted by call time. */
interface StateUsers {
  readonly reads: readonly (readonly number[])[];
  readonly writers: readonly (readonly number[])[];
}

function stateUsers(
  operations: ValueOperations,
  { count, target }: ObservedStates,
  makes: readonly (readonly number[])[],
): StateUsers {
  const reads: number[][] = Array.from({ length: count }, () => []);
  const writers: number[][] = Array.from({ length: count }, () => []);
  for (const op of byCall(operations)) {
    if (operations.kinds[op] === 'read') (reads[target[op] as number] as number[]).push(op);
    for (const made of makes[op] as readonly number[]) (writers[made] as number[]).push(op);
  }
  return { reads, writers };
}

const NONE: readonly number[] = [];

function distinct(
  transitions: readonly Transition[],
  stateOf: (transition: Transition) => number,
): readonly number[] {
  return transitions.length === 0 ? NONE : [...new Set(transitions.map(stateOf))];
}

/** Marks the writes whose result no read depends on, wherever they are linearized. */
function silentWrites(operations: ValueOperations, states: ObservedStates): Uint8Array {
  return Uint8Array.from(operations.kinds, (kind, op) => {
    if (kind === 'put') return states.target[op] === UNOBSERVED ? 1 : 0;
    const isSilent = kind === 'append' && operations.values[op] !== '';
    return isSilent && (states.transitions[op] ?? NONE).length === 0 ? 1 : 0;
  });
}

/** Numbers the writes so that those with the same effect in every state get the same number. */
function writeKinds(
  operations: ValueOperations,
  states: ObservedStates,
  isSilent: Uint8Array,
): Int32Array {
  const numbers = new Map<string, number>();
  return Int32Array.from(operations.kinds, (kind, op) => {
    if (kind === 'read' || isSilent[op] === 1) return 0;
    if (kind === 'put') return states.target[op] as number;
    const ways = (states.transitions[op] ?? []).map(({ from, to }) => `${from}>${to}`);
    const name = `${operations.values[op] === ''}${ways.join()}`;
    const number = numbers.get(name) ?? states.count + numbers.size;
    numbers.set(name, number);
    return number;
  });
}
