/** The types of the linearizability checker, which the definition of a system uses too. */

/**
 * The reply that a client received.
 *
 * @example
 * const read: OperationResult = { ok: true, value: 'v' };
 * const timedOut: OperationResult = { ok: false, error: 'maybe' };
 */
export interface OperationResult {
  readonly ok: boolean;
  /** The value that a read returned, or null if the key was missing. */
  readonly value?: unknown;
  /** The version or fencing token that the store returned. */
  readonly version?: number | null;
  /** The reason for a failure. `maybe` means that the operation may still have taken effect. */
  readonly error?: string | null;
}

/**
 * One operation of one client. `call` and `return` are integer nanoseconds from any origin.
 *
 * @example
 * const put: Operation = {
 *   client: 'a', op: 'put', key: 'k', value: 'v', result: { ok: true }, call: 0, return: 10,
 * };
 */
export interface Operation {
  readonly client: string;
  /**
   * `get`, `put`, `append`, `cas`, `put-if`, `delete`, `acquire`, `release`, or an operation of
   * your own model.
   */
  readonly op: string;
  readonly key: string;
  /** The value to write. For `cas`, the expected and the new value as `[old, new]`. */
  readonly value?: unknown;
  /** The version that `put-if` expects, or the fencing token that `release` presents. */
  readonly version?: number | null;
  /** The reply, or null if none arrived. */
  readonly result: OperationResult | null;
  /** When the client sent the request. */
  readonly call: number;
  /** When the reply arrived. If null, the operation may take effect any time after its call. */
  readonly return: number | null;
}

/**
 * What is known about an operation's effect:
 * - `happened`: it took effect between its call and its return, with the recorded result.
 * - `maybe`: it took effect once, at any time after its call, or never.
 * - `nothing`: it had no effect and reveals nothing about the state.
 *
 * @example
 * const outcome: Outcome = outcomeOf(operation);
 */
export type Outcome = 'happened' | 'maybe' | 'nothing';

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
