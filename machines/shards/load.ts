/**
 * Rebalancing by measured load. A group's load is what its shards are asked in a second, in
 * proportion to its weight. Shards move only when the busiest group has a quarter more than the
 * mean, and then until it has less than a tenth more: what lies between is left alone, so that a
 * load that sways a little moves nothing. Each time the shard goes whose move evens out the busiest
 * and the idlest group the most, and only if that takes something worth while off the busier of the
 * two: one hot shard alone is not sent round in a circle.
 *
 * With every move one load is replaced by lower ones, and none becomes as high: so this ends.
 */
import type { GroupId, GroupSpec, Shard } from './configuration.js';

/** Parts of the mean load of all groups. */
const BEGIN_SHARE = 1.25;
const ENOUGH_SHARE = 1.1;
const GAIN_SHARE = 0.05;
/** In one configuration; what is left over shows in the next measurements. */
const MOVES_MAX = 8;

interface GroupLoad {
  readonly gid: GroupId;
  readonly weight: number;
  rate: number;
}

interface Move {
  readonly shard: Shard;
  /** The load of the busier of the two groups afterwards. */
  readonly busier: number;
}

/** The owners after shards have moved because of their operations per second; or the same. */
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
    // Among equals, the one with the lowest number.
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
