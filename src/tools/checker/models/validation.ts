/** Validation helpers for the built-in models. */
import type { Operation } from '../operation.js';

export const isStringOrNull = (value: unknown): boolean =>
  typeof value === 'string' || value === null;

/** Returns a `refuse` function that rejects every operation not in the list. */
export function refuseOthers(
  model: string,
  operations: readonly string[],
): (operation: Operation) => string | undefined {
  const known = new Set(operations);
  const names = operations.join(', ');
  return ({ op }) =>
    known.has(op) ? undefined : `'${op}' is not an operation of the model ${model} (${names})`;
}
