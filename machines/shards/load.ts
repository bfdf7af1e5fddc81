/**
 * The balancing rule that the controller runs when it applies a `load` entry, up to cluster
 * version 6. Its results must never change, or a stored log would replay to other owners. The
 * present rule is in `balance.ts`.
 *
 * A group's load is its operations per second divided by its weight.
 * Rebalancing starts when the busiest group is 25% above the mean and stops when it is within 10%.
 * This hysteresis keeps small fluctuations from moving shards.
 *
 * Each step moves the shard that best evens out the busiest and the idlest group. The move must
 * lower the higher of their loads by at least 5% of the mean, so a single hot shard is not passed
 * around. Every move replaces a load with lower ones, so the process terminates.
 */

import type { GroupId, GroupSpec, Shard } from './configuration.js';

/** Thresholds, as multiples of the mean load. */
const BEGIN_SHARE = 1.25;
const ENOUGH_SHARE = 1.1;
const GAIN_SHARE = 0.05;
/**
 * The maximum number of moves per configuration. Later rebalancing corrects any remaining
 * imbalance.
 */
const MOVES_MAX = 8;

interface GroupLoad {
  readonly gid: GroupId;
  readonly weight: number;
  rate: number;
}

interface Move {
  readonly shard: Shard;
  /** The load of the busier of the two groups after the move. */
  readonly busier: number;
}

/** Returns the rebalanced owners, or `owners` itself if no shard should move. */
export function relieve(
  owners: readonly GroupId[],
  groups: readonly GroupSpec[],
  rates: readonly number[],
): readonly GroupId[] {
  if (groups.length === 0) return owners;
  const parts = groups.map(({ gid, weight }): GroupLoad => ({ gid, weight, rate: 0 }));
  for (const [shard, owner] of owners.entries()) {
    const part = parts.find(({ gid }) => gid === owner);
    if (part !== undefined) part.rate += rates[shard] ?? 0;
  }
  const weight = parts.reduce((sum, part) => sum + part.weight, 0);
  const mean = parts.reduce((sum, part) => sum + part.rate, 0) / weight;
  const next = [...owners];
  let isBegun = false;
  for (let moves = 0; moves < MOVES_MAX; moves++) {
    // Ties go to the lowest group id.
    const busiest = parts.reduce((most, it) => (loadOf(it) > loadOf(most) ? it : most));
    const idlest = parts.reduce((least, it) => (loadOf(it) < loadOf(least) ? it : least));
    const share = isBegun ? ENOUGH_SHARE : BEGIN_SHARE;
    if (loadOf(busiest) <= share * mean) break;
    const move = best(next, rates, busiest, idlest);
    if (move === undefined || move.busier > loadOf(busiest) - GAIN_SHARE * mean) break;
    const rate = rates[move.shard] ?? 0;
    busiest.rate -= rate;
    idlest.rate += rate;
    next[move.shard] = idlest.gid;
    isBegun = true;
  }
  return isBegun ? next : owners;
}

function loadOf({ rate, weight }: GroupLoad): number {
  return rate / weight;
}

function best(
  owners: readonly GroupId[],
  rates: readonly number[],
  from: GroupLoad,
  to: GroupLoad,
): Move | undefined {
  let found: Move | undefined;
  for (const [shard, owner] of owners.entries()) {
    const rate = rates[shard] ?? 0;
    if (owner !== from.gid) continue;
    const busier = Math.max((from.rate - rate) / from.weight, (to.rate + rate) / to.weight);
    if (found === undefined || busier < found.busier) found = { shard, busier };
  }
  return found;
}
