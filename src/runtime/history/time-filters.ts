/** The filters of `list` for the times of creation and of the last update. */
import { types } from 'node:util';
import { usage } from '../support/errors.js';
import type { NamesOf } from '../support/misspelt.js';

/** A number is a Unix time in milliseconds. */
export interface TimeFilters {
  /** Lists only those that were created before this time. */
  readonly createdBefore?: Date | number | undefined;
  /** Lists only those that were created at this time or later. */
  readonly createdSince?: Date | number | undefined;
  /** Lists only those whose last update was before this time. */
  readonly updatedBefore?: Date | number | undefined;
  /** Lists only those whose last update was at this time or later. */
  readonly updatedSince?: Date | number | undefined;
}

export const TIME_FILTERS: NamesOf<TimeFilters> = {
  createdBefore: 0,
  createdSince: 0,
  updatedBefore: 0,
  updatedSince: 0,
};

/** Returns one filter as a Unix time, if it is set. Throws `USAGE`. */
export function boundOf(filters: TimeFilters, name: keyof TimeFilters): number | undefined {
  const given = filters[name];
  if (given === undefined) return undefined;
  const ms = types.isDate(given) ? given.getTime() : given;
  if (typeof ms === 'number' && !Number.isNaN(ms)) return Math.max(0, ms);
  throw usage(`${name} must be a Date or a Unix time in milliseconds, not ${String(given)}`);
}
