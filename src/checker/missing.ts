/** Supports stores that return a string, such as '', when a missing key is read. */
import { type Model, outcomeIn } from './model.js';
import type { Operation } from './operation.js';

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
