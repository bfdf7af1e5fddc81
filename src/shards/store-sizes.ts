/** Upper limits on the size of a sharded store. */
import { usage } from '../support/errors.js';

const LIMITS = { groups: 64, replicas: 31, shards: 16_384 } as const;

/** Throws `USAGE`. */
export function assertCounts(
  asked: Readonly<Record<keyof typeof LIMITS, number | undefined>>,
): void {
  for (const [what, most] of Object.entries(LIMITS) as [keyof typeof LIMITS, number][]) {
    const count = asked[what];
    if (count === undefined || (Number.isInteger(count) && count >= 1 && count <= most)) continue;
    throw usage(`a store has 1 to ${most} ${what}, not ${count}`);
  }
}
