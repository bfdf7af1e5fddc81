/**
 * Checks that the history of several keys is linearizable as a whole (S14). Every put has a unique
 * value, so the model checks a value where the store checks that value's revision.
 */
import { type Model, type Operation, verify } from '../../checker/index.js';
import { KEYS } from './plan.js';

/** Null stands for a missing key. */
export type KeyValues = Readonly<Record<string, string | null>>;

/** A read is a transaction that has only checks. A put or a delete has only one write. */
export interface ModelTransaction {
  readonly checks: KeyValues;
  readonly writes: KeyValues;
}

/** The step limit of the search. Exceeding it fails the run. */
const CHECK_STEPS = 20_000_000;

/** An operation's `value` is its transaction. Its result's `value` is whether the checks passed. */
const MODEL: Model<KeyValues> = {
  name: 'transactions',
  init: () => Object.fromEntries(KEYS.transact.map((key) => [key, null])),
  step: (state, { value, result }) => {
    const { checks, writes } = value as ModelTransaction;
    const passes = Object.entries(checks).every(([key, it]) => state[key] === it);
    return [passes === (result?.value ?? true), passes ? { ...state, ...writes } : state];
  },
};

/** `stored` has every value that the store has held. Returns a violation, if there is one. */
export function checkTransactions(
  history: readonly Operation[],
  stored: ReadonlySet<unknown>,
): string | undefined {
  // Each unanswered write can double the search. Leaving one out only makes the check stricter.
  const relevant = history.filter(({ value, result }) => {
    const written = Object.values((value as ModelTransaction).writes);
    return result !== null || written.every((it) => it === null || stored.has(it));
  });
  const { verdict } = verify(relevant, MODEL, { steps: CHECK_STEPS, explain: false });
  if (verdict === 'linearizable') return undefined;
  return `S14: the history of [${KEYS.transact}] must be linearizable, but is ${verdict}`;
}
