/** Sets size limits for a synchronous test; see `machines/limits.ts`. */
import { withLimits } from '../machines/limits.js';

/** The limits that `values` does not name keep their production values. */
export function withLimitValues<T>(values: Readonly<Record<string, number>>, run: () => T): T {
  return withLimits(({ name, value }) => values[name] ?? value, run);
}
