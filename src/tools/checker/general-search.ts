/**
 * The search that works for any model. It numbers the states by their keys and memoizes the result
 * of each model step.
 */
import { JitSearch } from './jit-search.js';
import { type Model, stateKey } from './model.js';
import type { Operation } from './operation.js';
import type { Spans } from './timeline.js';

/** The result of a step that the model rejects. */
const REFUSED = -1;

export class GeneralSearch<State> extends JitSearch {
  readonly #model: Model<State>;
  readonly #operations: readonly Operation[];
  readonly #isReadOnly: Uint8Array;
  readonly #hasPhases: boolean;
  readonly #states: State[] = [];
  readonly #numbers = new Map<string | number, number>();
  /** Memoized steps: maps (state, operation) to the next state or `REFUSED`. */
  readonly #steps = new Map<number, number>();
  /** For each phase, the number of operations pinned to it that are not yet linearized. */
  readonly #pinned = new Map<number, number>();
  readonly #pins: readonly (number | undefined)[];

  /**
   * `operations` and `spans` share their indices, and no operation may have the outcome `nothing`.
   * `isPruningOff` disables pruning by phase, so that the search follows each order as far as the
   * model accepts it.
   */
  constructor(
    model: Model<State>,
    operations: readonly Operation[],
    { spans, isPruningOff = false }: { readonly spans: Spans; readonly isPruningOff?: boolean },
  ) {
    super(spans, 0);
    this.#model = model;
    this.#operations = operations;
    this.#isReadOnly = Uint8Array.from(operations, (operation) =>
      model.isReadOnly?.(operation) === true ? 1 : 0,
    );
    this.#hasPhases = !isPruningOff && model.phase !== undefined && model.pinnedTo !== undefined;
    this.#pins = operations.map((operation, op) =>
      this.#hasPhases && this.end[op] !== Number.POSITIVE_INFINITY
        ? model.pinnedTo?.(operation)
        : undefined,
    );
    for (const pin of this.#pins) this.#countPinned(pin, 1);
    this.#number(model.init());
  }

  protected override settle(): void {
    for (const op of this.inFlight) {
      if (op < 0 || this.#isReadOnly[op] === 0 || this.isDone(op)) continue;
      if (this.#next(op) !== REFUSED) this.take(op);
    }
  }

  protected override propose(due: number): number[] {
    const candidates: number[] = [];
    for (const op of this.inFlight) {
      if (op < 0 || this.#isReadOnly[op] === 1 || this.isDone(op)) continue;
      if (this.#next(op) !== REFUSED) candidates.push(op);
    }
    const urgency = (op: number) => (op === due ? -1 : (this.end[op] as number));
    return candidates.sort((a, b) => (urgency(a) < urgency(b) ? -1 : 1));
  }

  protected override apply(op: number): boolean {
    const before = this.#states[this.state] as State;
    this.#countPinned(this.#pins[op], -1);
    const next = this.#next(op);
    if (next === REFUSED) return false;
    this.state = next;
    return !this.#hasPhases || !this.#isCutShort(before, this.#states[next] as State);
  }

  protected override undo(op: number): void {
    this.#countPinned(this.#pins[op], 1);
  }

  /** True if a step leaves a phase while operations pinned to it are still outstanding. */
  #isCutShort(before: State, after: State): boolean {
    const phase = this.#model.phase?.(before) as number;
    return phase !== this.#model.phase?.(after) && (this.#pinned.get(phase) ?? 0) > 0;
  }

  #countPinned(pin: number | undefined, change: number): void {
    if (pin !== undefined) this.#pinned.set(pin, (this.#pinned.get(pin) ?? 0) + change);
  }

  #next(op: number): number {
    const step = this.state * this.#operations.length + op;
    const known = this.#steps.get(step);
    if (known !== undefined) return known;
    const state = this.#states[this.state] as State;
    const [ok, next] = this.#model.step(state, this.#operations[op] as Operation);
    const number = ok ? this.#number(next) : REFUSED;
    this.#steps.set(step, number);
    return number;
  }

  #number(state: State): number {
    const key = stateKey(this.#model, state);
    const known = this.#numbers.get(key);
    if (known !== undefined) return known;
    this.#numbers.set(key, this.#states.length);
    return this.#states.push(state) - 1;
  }
}
