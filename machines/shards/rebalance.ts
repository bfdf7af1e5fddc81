/**
 * Which group is to have which shard: as even as whole shards allow, by weight, with the fewest
 * moves. Pure, and the same on every replica: nothing depends on the order in which anything came.
 */
import { type GroupId, type GroupSpec, NOBODY, type Shard } from './configuration.js';

/** What a group has, and what it is to have. */
interface GroupShare {
  readonly gid: GroupId;
  readonly shards: Shard[];
  /** The whole part of its share. */
  readonly floor: number;
  /** What is left of its share, in parts of the sum of all weights. */
  readonly rest: number;
  target: number;
}

/**
 * The owners after rebalancing. A group's share is `shards · weight / sum of weights`; it gets the
 * share rounded down or up, so that groups of equal weight differ by at most one. Among all such
 * assignments none moves fewer shards: the places above the rounded-down shares go first to groups
 * that have a shard to keep there.
 */
export function rebalance(
  owners: readonly GroupId[],
  groups: readonly GroupSpec[],
): readonly GroupId[] {
  if (groups.length === 0) return owners.map(() => NOBODY);
  const parts = partsOf(owners, groups);
  const next = [...owners];
  const unassigned = owners.flatMap((owner, shard) => {
    return parts.some(({ gid }) => gid === owner) ? [] : [shard];
  });
  // Groups give up their last shards.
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

/** Who keeps a shard by it, then who is owed most, then by number. */
function byClaim(a: GroupShare, b: GroupShare): number {
  const keeps = Number(b.shards.length > b.floor) - Number(a.shards.length > a.floor);
  return keeps || b.rest - a.rest || a.gid - b.gid;
}
