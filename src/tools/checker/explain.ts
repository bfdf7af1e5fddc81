/** Explains a violation by finding the first operation that fails and a small failing subset. */
import type { Budget } from './budget.js';
import type { HistoryPart } from './check.js';
import { failingCore, subset } from './core.js';
import { GeneralSearch } from './general-search.js';
import { describeState, type Model } from './model.js';
import type { Operation } from './operation.js';
import { longestPrefix, type Prefix } from './prefix.js';

/** The step limit for finding the linearizations that lead up to the failing return. */
const STEPS = 50_000;
const LINEARIZATIONS_MAX = 16;

/**
 * One operation in a linearization, with a description of the state after it.
 *
 * @example
 * const steps: readonly LinearizedStep[] = failure.longestPrefix;
 * for (const { operation, state } of steps) console.log(operation.op, state);
 */
export interface LinearizedStep {
  readonly operation: Operation;
  readonly state: string;
}

/**
 * Explains why the operations on one key are not linearizable.
 *
 * @example
 * if (result.verdict === 'violation' && result.failure !== undefined) {
 *   const { key, failing, core }: Failure = result.failure;
 *   console.log(`${failing.op} on ${key} fails; see these operations:`, core);
 * }
 */
export interface Failure {
  /** The key, or the value that the model's `partition` returned. */
  readonly key: string;
  /** All operations on the key that may change or observe it, sorted by call time. */
  readonly operations: readonly Operation[];
  /**
   * The first operation whose result no order can explain. The history is linearizable until just
   * before this operation returns.
   */
  readonly failing: Operation;
  /**
   * A linearization of the operations that returned before `failing`. It may omit operations that
   * were still in flight.
   */
  readonly longestPrefix: readonly LinearizedStep[];
  /** A small subset of the operations that still fails, sorted by call time. Includes `failing`. */
  readonly core: readonly Operation[];
  /** Linearizations of the core up to the failing return, one per resulting state (at most 16). */
  readonly corePrefixes: readonly (readonly LinearizedStep[])[];
}

/** Like `Failure`, but with indices into the part's operations. */
export interface Explanation {
  readonly failing: number;
  readonly longestPrefix: readonly number[];
  /** The prefix that ends with the failing return. Operations that return later are open in it. */
  readonly prefix: Prefix;
  readonly core: readonly number[];
  readonly corePrefixes: readonly (readonly number[])[];
}

/** Explains a part. The part must not be linearizable. */
export function explain<State>(
  model: Model<State>,
  part: HistoryPart,
  budget: Budget,
): Explanation {
  const { failing, order, shortestFailing: prefix } = longestPrefix(model, part, budget);
  const last = prefix.indices.indexOf(failing);
  const kept = failingCore(model, prefix, last, budget);
  const search = new StuckSearch(model, subset(prefix, kept), kept.indexOf(last));
  search.run(budget.share(STEPS));
  const orders = [...search.orders.values()];
  const whole = (op: number) => prefix.indices[op] as number;
  return {
    failing,
    longestPrefix: order,
    prefix,
    core: kept.map(whole),
    corePrefixes: orders.map((found) => found.map((op) => whole(kept[op] as number))),
  };
}

/** Converts an explanation's indices to operations and states. */
export function failureOf<State>(
  model: Model<State>,
  part: HistoryPart,
  { failing, longestPrefix, prefix, core, corePrefixes }: Explanation,
): Failure {
  const byCall = (a: Operation, b: Operation) => a.call - b.call;
  const known = core.map((op) => prefix.operations[prefix.indices.indexOf(op)] as Operation);
  return {
    key: part.name,
    operations: [...part.operations].sort(byCall),
    failing: part.operations[failing] as Operation,
    longestPrefix: replay(model, part, longestPrefix),
    core: known.sort(byCall),
    corePrefixes: corePrefixes.map((order) => replay(model, part, order)),
  };
}

/** Applies a linearization to the model and returns the state after each operation. */
export function replay<State>(
  model: Model<State>,
  part: HistoryPart,
  order: readonly number[],
): LinearizedStep[] {
  let state = model.init();
  return order.map((op) => {
    const operation = part.operations[op] as Operation;
    state = model.step(state, operation)[1];
    return { operation, state: describeState(model, state) };
  });
}

/** A search that records its order whenever it is stuck at the failing return. */
class StuckSearch<State> extends GeneralSearch<State> {
  readonly orders = new Map<number, readonly number[]>();
  readonly #due: number;

  constructor(model: Model<State>, part: HistoryPart, due: number) {
    super(model, part.operations, { spans: part.spans, isPruningOff: true });
    this.#due = due;
  }

  protected override onStuck(due: number): void {
    if (due !== this.#due || this.orders.size >= LINEARIZATIONS_MAX) return;
    if (!this.orders.has(this.state)) this.orders.set(this.state, [...this.order]);
  }
}
