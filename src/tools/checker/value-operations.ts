/** Converts the `kv` operations on one key to the form that `ValueSearch` uses. */
import type { Model } from './model.js';
import type { Operation } from './operation.js';
import type { Spans } from './timeline.js';

type ValueKind = 'read' | 'put' | 'append';

/** Parallel arrays, indexed by operation. */
export interface ValueOperations extends Spans {
  readonly kinds: readonly ValueKind[];
  /** The value read or written, where null means missing. A delete is a put of null. */
  readonly values: readonly (string | null)[];
}

const KINDS: Readonly<Record<string, ValueKind>> = {
  get: 'read',
  put: 'put',
  delete: 'put',
  append: 'append',
};

/** True if `ValueSearch` supports this model and these operations. */
export function areValues<State>(model: Model<State>, operations: readonly Operation[]): boolean {
  if (model.search !== 'values') return false;
  // An append to a missing key starts from '', not from the text that reading that key returns.
  const isTold = model.missing !== undefined && model.missing !== '';
  return !operations.some(({ op }) => op === 'cas' || (isTold && op === 'append'));
}

/** Converts the operations. A value equal to the model's `missing` text becomes null. */
export function valueOperations(
  operations: readonly Operation[],
  spans: Spans,
  missing?: string,
): ValueOperations {
  const kinds = operations.map(({ op }) => KINDS[op] as ValueKind);
  const values = operations.map(({ op, value, result }) => {
    const told = (op === 'get' ? result?.value : value) ?? null;
    const isNone = op === 'delete' || (told === missing && op !== 'append');
    return isNone ? null : (told as string | null);
  });
  return { ...spans, kinds, values };
}
