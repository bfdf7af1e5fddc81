/**
 * Assigns shards to groups in proportion to their weights, with the fewest moves. The result is
 * deterministic, so every controller replica computes the same assignment.
 */
import { type GroupId, type GroupSpec, NO_GROUP, type Shard } from './configuration.js';

/** A group's current shards, and the number that it should have (`target`). */
interface GroupShare {
  readonly gid: GroupId;
  readonly shards: Shard[];
  /** The group's exact share, rounded down. */
  readonly floor: number;
  /** The remainder of that division, in units of 1 / (sum of all weights). */
  readonly rest: number;
  target: number;
}

/**
 * Returns the rebalanced owners. A group's share is `shards · weight / sum of weights`, rounded
 * down or up, so groups of equal weight differ by at most one shard. Rounding up goes first to
 * groups that already hold the extra shard, which minimizes the number of moves.
 */
export function rebalance(
  owners: readonly GroupId[],
  groups: readonly GroupSpec[],
): readonly GroupId[] {
  if (groups.length === 0) return owners.map(() => NO_GROUP);
  const parts = partsOf(owners, groups);
  const next = [...owners];
  const unassigned = owners.flatMap((owner, shard) => {
    return parts.some(({ gid }) => gid === owner) ? [] : [shard];
  });
  // A group above its target gives up its highest-numbered shards.
  for (const { shards, target } of parts) unassigned.push(...shards.splice(target));
  unassigned.sort((a, b) => a - b);
  for (const { gid, shards, target } of parts) {
    for (const shard of unassigned.splice(0, target - shards.length)) next[shard] = gid;
  }
  return next;
}

function partsOf(owners: readonly GroupId[], groups: readonly GroupSpec[]): readonly GroupShare[] {
  const sum = groups.reduce((total, { weight }) => total + weight, 0);
  const parts = groups.map(({ gid, weight }): GroupShare => {
    const share = owners.length * weight;
    const floor = Math.floor(share / sum);
    const shards = owners.flatMap((owner, shard) => (owner === gid ? [shard] : []));
    return { gid, shards, floor, rest: share % sum, target: floor };
  });
  const places = owners.length - parts.reduce((total, { floor }) => total + floor, 0);
  const order = parts.filter(({ rest }) => rest > 0).sort(byClaim);
  for (const part of order.slice(0, places)) part.target++;
  return parts;
}

/**
 * Orders groups for rounding up. Groups that already have the extra shard come first. Ties go to
 * the largest remainder, and then to the lowest id.
 */
function byClaim(a: GroupShare, b: GroupShare): number {
  const keeps = Number(b.shards.length > b.floor) - Number(a.shards.length > a.floor);
  return keeps || b.rest - a.rest || a.gid - b.gid;
}
