/**
 * Finds the fields of a context that `migrate` has erased. That happens when it reads a field that
 * the stored context lacks: after a typo, or when a later deploy gives it a converted state.
 */
import { hasFields } from '../storage/initial-fields.js';
import { type FieldEdit, quoted } from './added-fields.js';
import type { Misfit } from './migration.js';

const isBlank = (value: unknown): boolean => value === undefined || Number.isNaN(value);

/** A shallow copy of a context, because `migrate` may change its argument. */
export type StoredFields = ReadonlyMap<string, unknown>;

export function storedFieldsOf(context: unknown): StoredFields {
  return new Map(hasFields(context) ? Object.entries(context) : []);
}

/** A field may be blank only if it starts so, or was stored so under the same name. */
export function misfitOfErasure(
  stored: StoredFields,
  result: unknown,
  edit: FieldEdit,
): Misfit | undefined {
  if (!hasFields(result)) return undefined;
  const wasBlank = (field: string): boolean => stored.has(field) && isBlank(stored.get(field));
  const erased = Object.keys(result).filter((field) => {
    return isBlank(result[field]) && edit.hasValue(field) && !wasBlank(field);
  });
  if (erased.length === 0) return undefined;
  return {
    problem: `migrate returned undefined or NaN for ${quoted(erased)}`,
    remedy:
      'Check the names that it reads, and make it leave the states unchanged that an earlier ' +
      'deploy has converted. To clear a field, return null',
  };
}
