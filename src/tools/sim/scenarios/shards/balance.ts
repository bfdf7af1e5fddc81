/** S23: checks that shards are balanced, and with the fewest possible moves. */
import {
  type GroupId,
  type GroupSpec,
  NO_GROUP,
} from '../../../../../machines/shards/configuration.js';

/** Whether every group has its share, rounded down or up. */
export function isBalanced(owners: readonly GroupId[], groups: readonly GroupSpec[]): boolean {
  const sum = groups.reduce((total, { weight }) => total + weight, 0);
  return groups.every(({ gid, weight }) => {
    const count = owners.filter((owner) => owner === gid).length;
    const share = owners.length * weight;
    return Math.abs(count * sum - share) < sum;
  });
}

/** What is not kept by anybody in the best case. */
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

/**
 * Which of the best assignments it must be (S23): a log is executed again by later versions. A
 * share is rounded up first for who keeps a shard by it, then for who is owed most.
 */
export function balanced(
  owners: readonly GroupId[],
  groups: readonly GroupSpec[],
): readonly GroupId[] {
  const sum = groups.reduce((total, { weight }) => total + weight, 0);
  const claims = groups.flatMap(({ gid, weight }) => {
    const has = owners.filter((it) => it === gid).length;
    return Array.from({ length: Math.ceil((owners.length * weight) / sum) }, (_, at) => {
      const owed = owners.length * weight - at * sum;
      return { gid, rank: owed >= sum || at < has ? owed + sum : owed };
    });
  });
  const granted = claims.sort((a, b) => b.rank - a.rank).slice(0, owners.length);
  const places = granted.map(({ gid }) => gid).sort((a, b) => a - b);
  const kept = owners.map((it) =>
    places.includes(it) ? places.splice(places.indexOf(it), 1) : [],
  );
  return kept.map(([owner]) => owner ?? places.shift() ?? NO_GROUP);
}
