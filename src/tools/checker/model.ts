/**
 * A model is the sequential specification of a store: an initial state and the effect of each
 * operation. A history is linearizable if the model accepts some order of its operations that
 * respects real time.
 */
import type { Model } from '../../runtime/support/history-types.js';
import { type Operation, type Outcome, outcomeOf } from './operation.js';

export type { Model };

/** Returns the operation's outcome according to the model. */
export function outcomeIn<State>(model: Model<State>, operation: Operation): Outcome {
  return model.outcome === undefined ? outcomeOf(operation) : model.outcome(operation);
}

/** Returns the key that identifies a state, using JSON if the model does not define one. */
export function stateKey<State>(model: Model<State>, state: State): string | number {
  return model.key === undefined ? jsonOf(state) : model.key(state);
}

export function describeState<State>(model: Model<State>, state: State): string {
  return model.describe === undefined ? jsonOf(state) : model.describe(state);
}

/** Plain JSON would turn every map and set into `{}`, so that different states had one key. */
function jsonOf(state: unknown): string {
  const listed = (_: string, it: unknown) =>
    it instanceof Map || it instanceof Set ? [...it] : it;
  const text = JSON.stringify(state) ?? 'undefined';
  return text.includes('{}') ? JSON.stringify(state, listed) : text;
}

// ---- Supports stores that return a string, such as '', when a missing key is read.

/**
 * Adapts a model to a store whose `get` returns `text` instead of null for a missing key.
 *
 * @example
 * const result = checkLinearizable(history, withMissing(models.kv, ''));
 */
export function withMissing<State>(model: Model<State>, text: string): Model<State> {
  return {
    ...model,
    missing: text,
    step: (state, operation) => {
      const found = model.step(state, operation);
      const { op, result } = operation;
      if (found[0] || op !== 'get' || result === null) return found;
      // Treat null and `text` alike: either means that the key is missing or holds `text`.
      const { value = null } = result;
      if (value !== null && value !== text) return found;
      const other = value === null ? text : null;
      return model.step(state, { ...operation, result: { ...result, value: other } });
    },
    outcome: (operation) => (isNothing(operation, text) ? 'nothing' : outcomeIn(model, operation)),
  };
}

/** If a missing key reads as '', then appending '' has no observable effect. */
function isNothing({ op, value }: Operation, missing: string): boolean {
  return missing === '' && op === 'append' && value === '';
}
