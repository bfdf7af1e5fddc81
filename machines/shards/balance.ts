/**
 * Chooses the shards to move when the groups' loads differ. A group's load is the number of its
 * operations divided by its weight, and all thresholds are multiples of the mean load.
 *
 * An overloaded group gives its busiest shards to the idlest groups until it reaches the mean. The
 * moves count as a set, because each of a thousand shards alone gains almost nothing. Every set
 * replaces a load with lower ones, so repeated balancing of a steady load terminates.
 */
import type { GroupId, Shard, ShardConfiguration } from './configuration.js';

/** Balancing begins above the first load, and continues until no group is above the second. */
export const BEGIN_SHARE = 1.25;
export const ENOUGH_SHARE = 1.1;
/**
 * A set of moves must lower the load by this share of the mean, and by this share of the group's
 * excess over the mean. A group with one hot shard therefore keeps its nearly idle shards.
 */
const GAIN_SHARES = { ofMean: 0.05, ofExcess: 0.2 } as const;
/**
 * The counts are a random sample. A receiver may overtake the source only if that gains this many
 * standard deviations of a measured load. Groups would otherwise pass equally busy shards around.
 */
const NOISE_DEVIATIONS = 6;

type Assignment = Pick<ShardConfiguration, 'owners' | 'groups'>;

interface GroupLoad {
  readonly gid: GroupId;
  /** Converts a number of operations to this group's load. */
  readonly scale: number;
  load: number;
}

/** The groups whose load is above `share`. `counts` has the operations of each shard. */
export function groupsAbove(
  share: number,
  assignment: Assignment,
  counts: readonly number[],
): readonly GroupId[] {
  const above = loadsOf(assignment, counts).filter(({ load }) => load > share);
  return above.sort((a, b) => b.load - a.load).map(({ gid }) => gid);
}

/** Relieves the `overloaded` groups in order. Returns undefined if no shard should move. */
export function balancedOwners(
  assignment: Assignment,
  counts: readonly number[],
  overloaded: readonly GroupId[],
): readonly GroupId[] | undefined {
  let { owners } = assignment;
  for (const gid of overloaded) owners = relieved({ ...assignment, owners }, counts, gid);
  return owners === assignment.owners ? undefined : owners;
}

/** Returns the owners after one group's moves, or `owners` itself if the gain is too small. */
function relieved(
  assignment: Assignment,
  counts: readonly number[],
  gid: GroupId,
): readonly GroupId[] {
  const loads = loadsOf(assignment, counts);
  const source = loads.find((it) => it.gid === gid) as GroupLoad;
  const others = loads.filter((it) => it !== source);
  const before = source.load;
  const owners = [...assignment.owners];
  let highestReceiver = 0;
  const countOf = (shard: Shard): number => counts[shard] ?? 0;
  const moveUnlessAbove = (shard: Shard, loadMax: number): void => {
    const loadWith = ({ load, scale }: GroupLoad): number => load + countOf(shard) * scale;
    const receiver = others.reduce((least, it) => (loadWith(it) < loadWith(least) ? it : least));
    if (loadWith(receiver) > loadMax) return;
    receiver.load = loadWith(receiver);
    highestReceiver = Math.max(highestReceiver, receiver.load);
    source.load -= countOf(shard) * source.scale;
    owners[shard] = receiver.gid;
  };
  const busyShards = (): Shard[] =>
    [...owners.keys()].filter((shard) => owners[shard] === gid && countOf(shard) > 0);
  // The busiest shards go first, so that few shards move. No receiver overtakes the source.
  for (const shard of busyShards().sort((a, b) => countOf(b) - countOf(a))) {
    if (source.load > 1) moveUnlessAbove(shard, source.load - countOf(shard) * source.scale);
  }
  // If only large shards are left, a receiver may overtake the source, but must stay clearly below
  // the source's present load.
  const deviation = Math.sqrt(before * Math.max(...loads.map(({ scale }) => scale)));
  const margin = Math.max(GAIN_SHARES.ofMean, NOISE_DEVIATIONS * deviation);
  for (const shard of busyShards().sort((a, b) => countOf(a) - countOf(b))) {
    if (source.load > ENOUGH_SHARE) moveUnlessAbove(shard, source.load - margin);
  }
  const gain = before - Math.max(source.load, highestReceiver);
  const gainMin = Math.max(GAIN_SHARES.ofMean, GAIN_SHARES.ofExcess * (before - 1));
  return gain >= gainMin ? owners : assignment.owners;
}

/** The load of each group, as a multiple of the mean. */
export function loadsOf({ owners, groups }: Assignment, counts: readonly number[]): GroupLoad[] {
  const totalWeight = groups.reduce((sum, { weight }) => sum + weight, 0);
  const total = counts.reduce((sum, count) => sum + count, 0);
  const sums = new Map<GroupId, number>();
  for (const [shard, gid] of owners.entries()) {
    sums.set(gid, (sums.get(gid) ?? 0) + (counts[shard] ?? 0));
  }
  return groups.map(({ gid, weight }) => {
    const scale = totalWeight / (weight * Math.max(1, total));
    return { gid, scale, load: (sums.get(gid) ?? 0) * scale };
  });
}
