/**
 * A shard configuration assigns each shard to a group. Configurations are numbered consecutively
 * and are immutable.
 */

/** A group's id, starting at 1. */
export type GroupId = number;
export type Shard = number;

/** The owner of an unassigned shard. */
export const NO_GROUP: GroupId = 0;

export interface GroupSpec {
  readonly gid: GroupId;
  /** The addresses of the group's replicas. */
  readonly servers: readonly string[];
  /** The group's relative share of the shards: an integer from 1 to `WEIGHT_MAX`. */
  readonly weight: number;
}

/** A numbered, immutable assignment of shards to replica groups. */
export interface ShardConfiguration {
  readonly number: number;
  /** The owner of each shard. */
  readonly owners: readonly GroupId[];
  /** Sorted by group id. */
  readonly groups: readonly GroupSpec[];
}

export const WEIGHT_MAX = 1000;
/** Equal to the number of hash slots in Redis Cluster. */
export const SHARDS_MAX = 16_384;
export const GROUPS_MAX = 1024;
export const GROUP_ID_MAX = 0xffff_ffff;

/** Configuration 0, which has no groups. Every controller starts with it. */
export function emptyConfiguration(shards: number): ShardConfiguration {
  return { number: 0, owners: Array.from({ length: shards }, () => NO_GROUP), groups: [] };
}

export function groupIn(
  { groups }: Pick<ShardConfiguration, 'groups'>,
  gid: GroupId,
): GroupSpec | undefined {
  return groups.find((it) => it.gid === gid);
}

export function shardsOf(
  { owners }: Pick<ShardConfiguration, 'owners'>,
  gid: GroupId,
): readonly Shard[] {
  return owners.flatMap((owner, shard) => (owner === gid ? [shard] : []));
}

/**
 * Validates a configuration without comparing it with others. Returns the reason why it is invalid,
 * or undefined if it is valid.
 */
export function flawOf({ owners, groups }: ShardConfiguration): string | undefined {
  for (const [at, { gid, weight, servers }] of groups.entries()) {
    if (!isGroupId(gid)) return `a group has the number ${gid}`;
    if (at > 0 && (groups[at - 1] as GroupSpec).gid >= gid) return `group ${gid} is out of order`;
    if (!isWeight(weight)) return `group ${gid} has the weight ${weight}`;
    if (servers.length === 0) return `group ${gid} has no servers`;
    if (new Set(servers).size < servers.length) return `group ${gid} names a server twice`;
  }
  for (const [shard, owner] of owners.entries()) {
    if (owner === NO_GROUP && groups.length > 0) return `shard ${shard} has no owner`;
    if (owner !== NO_GROUP && !groups.some(({ gid }) => gid === owner)) {
      return `shard ${shard} belongs to group ${owner}, which is not there`;
    }
  }
  return undefined;
}

export function isGroupId(gid: number): boolean {
  return Number.isInteger(gid) && gid >= 1 && gid <= GROUP_ID_MAX;
}

export function isWeight(weight: number): boolean {
  return Number.isInteger(weight) && weight >= 1 && weight <= WEIGHT_MAX;
}
