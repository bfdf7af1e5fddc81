/**
 * The checker's entry point: takes a history and a model, and returns a verdict and its reasons.
 */
import { Budget, type Limits } from './budget.js';
import { decideParts, type PartOutcome, partsOf } from './check.js';
import { type Explanation, explain, type Failure, failureOf } from './explain.js';
import type { Model } from './model.js';
import type { Operation } from './operation.js';

/** The limits for explaining a violation. */
const EXPLAIN_STEPS = 2_000_000;
const EXPLAIN_MS = 5_000;

/**
 * The limits of a check, and whether to explain a violation.
 *
 * @example
 * const options: CheckOptions = { timeoutMs: 10_000, explain: false };
 * const result = checkLinearizable(history, models.kv, options);
 */
export interface CheckOptions extends Limits {
  /** Set to false to skip computing `failure` for a violation. Default true. */
  readonly explain?: boolean;
}

interface Checked {
  /** The number of operations in the history, including failed ones. */
  readonly operations: number;
  /** The number of keys (parts) that were checked. */
  readonly keys: number;
}

/**
 * The result when every key is linearizable.
 *
 * @example
 * if (result.verdict === 'linearizable') console.log(`${result.operations} operations checked`);
 */
export interface Linearizable extends Checked {
  readonly verdict: 'linearizable';
}

/**
 * The result when at least one key is not linearizable.
 *
 * @example
 * if (result.verdict === 'violation') console.log(result.failingKeys, result.failure?.failing);
 */
export interface Violation extends Checked {
  readonly verdict: 'violation';
  /** The keys that are not linearizable, those with the fewest operations first. */
  readonly failingKeys: readonly string[];
  /** The explanation for the first failing key. Undefined if `explain` was false. */
  readonly failure: Failure | undefined;
}

/**
 * The result when the time or step limit was reached before any violation was found.
 *
 * @example
 * if (result.verdict === 'unknown') console.log('raise timeoutMs for', result.undecidedKeys);
 */
export interface Unknown extends Checked {
  readonly verdict: 'unknown';
  /** The keys that were not decided within the limits. All other keys are linearizable. */
  readonly undecidedKeys: readonly string[];
}

/**
 * The result of a check. `verdict` tells the three cases apart.
 *
 * @example
 * const result: CheckResult = checkLinearizable(history, models.kv);
 * if (result.verdict !== 'linearizable') process.exitCode = 1;
 */
export type CheckResult = Linearizable | Violation | Unknown;

/** A result together with the outcome of each part, for the HTML report. */
export interface Examination {
  readonly result: CheckResult;
  readonly outcomes: readonly PartOutcome[];
  /** The explanation for the smallest failing part. */
  readonly explanation: Explanation | undefined;
}

/**
 * Checks whether the history is linearizable for the model. The verdict is `unknown` if a limit is
 * reached first. Throws a `HistoryError` if an operation is malformed or the model rejects it.
 */
export function verify<State>(
  history: Iterable<Operation>,
  model: Model<State>,
  options: CheckOptions = {},
): CheckResult {
  return examine(history, model, options).result;
}

export function examine<State>(
  history: Iterable<Operation>,
  model: Model<State>,
  options: CheckOptions,
): Examination {
  const budget = new Budget(options);
  const all = [...history];
  const parts = partsOf(model, all);
  const outcomes = decideParts(model, parts, budget);
  const checked = { operations: all.length, keys: parts.length };
  const failing = outcomes.filter(({ outcome }) => outcome === 'violation').sort(bySize);
  const [smallest] = failing;
  if (smallest !== undefined) {
    const { part } = smallest;
    const isExplained = options.explain ?? true;
    const explanation = isExplained ? explain(model, part, explainBudget(options)) : undefined;
    const failure = explanation && failureOf(model, part, explanation);
    const failingKeys = namesOf(failing);
    const result = { verdict: 'violation', ...checked, failingKeys, failure } as const;
    return { result, outcomes, explanation };
  }
  const undecidedKeys = namesOf(outcomes.filter(({ outcome }) => outcome === 'unknown'));
  const result: CheckResult =
    undecidedKeys.length === 0
      ? { verdict: 'linearizable', ...checked }
      : { verdict: 'unknown', ...checked, undecidedKeys };
  return { result, outcomes, explanation: undefined };
}

const bySize = (a: PartOutcome, b: PartOutcome): number =>
  a.part.operations.length - b.part.operations.length;

const namesOf = (outcomes: readonly PartOutcome[]): string[] =>
  outcomes.map(({ part }) => part.name);

/** Returns a fresh, bounded budget for explaining a violation that has already been found. */
export function explainBudget({ now, timeoutMs = EXPLAIN_MS }: Limits): Budget {
  const limits = { steps: EXPLAIN_STEPS, timeoutMs: Math.min(timeoutMs, EXPLAIN_MS) };
  return new Budget(now === undefined ? limits : { ...limits, now });
}
