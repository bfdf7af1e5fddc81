/**
 * Size limits that the simulator can make small.
 *
 * The code for a full chunk, batch, window, cache or queue runs only under a load that no simulated
 * run reaches. Declare such a limit with `limit()`, and some seeds use a small value instead.
 * `test/machines/limits.system.test.ts` fails if simulated code has a limit as a plain number.
 *
 * The small values apply only during the simulator's own calls, so a real store on the same thread
 * never sees them. A small limit counts as a fault: a shrunk run keeps only the limits that its
 * failure needs. Runs with `isCalm` and simulations of users' code have the production values.
 */

export interface LimitDefinition {
  /** A unique name, such as `kv.chunkBytes`. Stories and `--keep` show it. */
  readonly name: string;
  /** The value in production. */
  readonly value: number;
  /** The range of values that the simulator may use instead. The code must work with each. */
  readonly small: readonly [min: number, max: number];
}

/** Returns the value of a limit in one run. It must return the same value throughout that run. */
export type LimitOverrides = (definition: LimitDefinition) => number;

/**
 * The only mutable state of a module here. It is set just for the synchronous call of `withLimits`,
 * so a run affects neither other runs nor a real store on the same thread.
 */
const scope: { overrides: LimitOverrides | undefined } = { overrides: undefined };

/**
 * Declares a limit, and returns the function that reads it. Do not read a limit while a module
 * loads, because that always gives the production value.
 *
 * @example
 * const CHUNK_BYTES = limit('kv.chunkBytes', 64 * 1024, [1, 256]);
 * const isFull = (chunk: Uint8Array) => chunk.length >= CHUNK_BYTES();
 */
export function limit(name: string, value: number, small: LimitDefinition['small']): () => number {
  const definition = { name, value, small };
  return () => (scope.overrides === undefined ? value : scope.overrides(definition));
}

/** Whether a limit has a smaller value now than in production. It is meant for checkers. */
export function isSmall(read: () => number): boolean {
  return read() < withLimits(undefined, read);
}

/** Calls `run` with other values for the limits, or with the production values if undefined. */
export function withLimits<T>(overrides: LimitOverrides | undefined, run: () => T): T {
  const outer = scope.overrides;
  scope.overrides = overrides;
  try {
    return run();
  } finally {
    scope.overrides = outer;
  }
}
