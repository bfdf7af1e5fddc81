/** S23: checks that shards are balanced, and with the fewest possible moves. */
import type { GroupId, GroupSpec } from '../../../../machines/shards/configuration.js';

/** Whether every group has its share, rounded down or up. */
export function isBalanced(owners: readonly GroupId[], groups: readonly GroupSpec[]): boolean {
  const sum = groups.reduce((total, { weight }) => total + weight, 0);
  return groups.every(({ gid, weight }) => {
    const count = owners.filter((owner) => owner === gid).length;
    const share = owners.length * weight;
    return Math.abs(count * sum - share) < sum;
  });
}

/** The minimum number of shards that must move to balance the groups. */
export function fewestMoves(owners: readonly GroupId[], groups: readonly GroupSpec[]): number {
  const sum = groups.reduce((total, { weight }) => total + weight, 0);
  let places = owners.length;
  let kept = 0;
  let above = 0;
  for (const { gid, weight } of groups) {
    const share = (owners.length * weight) / sum;
    const has = owners.filter((owner) => owner === gid).length;
    places -= Math.floor(share);
    kept += Math.min(has, Math.floor(share));
    if (has > Math.floor(share) && !Number.isInteger(share)) above++;
  }
  return owners.length - kept - Math.min(above, places);
}
