/**
 * A model is the sequential specification of a store: an initial state and the effect of each
 * operation. A history is linearizable if the model accepts some order of its operations that
 * respects real time.
 */
import { type Operation, type Outcome, outcomeOf } from './operation.js';

/**
 * The sequential specification that a history is checked against. Only `name`, `init` and `step`
 * are required.
 *
 * @example
 * const counter: Model<number> = {
 *   name: 'counter',
 *   init: () => 0,
 *   step: (state, { op, result }) => {
 *     const next = op === 'add' ? state + 1 : state;
 *     return [result === null || result.value === next, next];
 *   },
 * };
 */
export interface Model<State = unknown> {
  readonly name: string;
  /** Returns the initial state of one key. */
  init(): State;
  /**
   * Returns whether the operation could have produced its result in this state, and the next state.
   * For an operation with an unknown outcome (`result` null, or error `maybe`), accept any state in
   * which it could take effect. Must not modify `state`.
   */
  step(state: State, operation: Operation): readonly [ok: boolean, next: State];
  /** Identifies a state: states with equal keys are treated as equal. Default: the state's JSON. */
  key?(state: State): string | number;
  /**
   * Assigns an operation to a part. Parts are checked independently. Default: the operation's key.
   */
  partition?(operation: Operation): string;
  /** Classifies an operation's outcome. Default: `outcomeOf`. */
  outcome?(operation: Operation): Outcome;
  /** Returns true if the operation never changes the state. This speeds up the search. */
  isReadOnly?(operation: Operation): boolean;
  /**
   * Returns the state's phase: a number that never decreases, such as a version. `pinnedTo` names
   * the phase in which an operation must run. The search abandons any order that leaves a phase
   * before all operations of that phase have run.
   */
  phase?(state: State): number;
  /** Returns the phase in which this completed operation must have run, if that is known. */
  pinnedTo?(operation: Operation): number | undefined;
  /**
   * Validates an operation. Returns an error message, or undefined if it is valid for this model.
   */
  refuse?(operation: Operation): string | undefined;
  /** Formats a state for reports. Default: the state's JSON. */
  describe?(state: State): string;
  /**
   * Set to `values` if the state is a string or null and the operations are those of the `kv` model
   * (`get`, `put`, `append`, `delete`, `cas`). Keys without a `cas` then use a faster search.
   */
  readonly search?: 'values';
  /** The value that a `get` of a missing key may return instead of null; see `withMissing`. */
  readonly missing?: string;
}

/** Returns the operation's outcome according to the model. */
export function outcomeIn<State>(model: Model<State>, operation: Operation): Outcome {
  return model.outcome === undefined ? outcomeOf(operation) : model.outcome(operation);
}

/** Returns the key that identifies a state, using JSON if the model does not define one. */
export function stateKey<State>(model: Model<State>, state: State): string | number {
  return model.key === undefined ? (JSON.stringify(state) ?? 'undefined') : model.key(state);
}

export function describeState<State>(model: Model<State>, state: State): string {
  return model.describe === undefined
    ? (JSON.stringify(state) ?? 'undefined')
    : model.describe(state);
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
