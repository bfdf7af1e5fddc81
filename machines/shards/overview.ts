/** The location of every shard in a store, as the visualizer shows it. */
import type { GroupId, Shard } from './configuration.js';
import type { ShardContext, ShardValue } from './shard.js';

export interface ShardsOverview {
  /** The numbers of the newest configuration and of the latest one that all groups completed. */
  readonly newest: number;
  readonly complete: number;
  /** All known groups, including those that have left or have not joined yet. */
  readonly groups: readonly GroupOverview[];
  readonly shards: readonly ShardOverview[];
}

export interface GroupOverview {
  readonly gid: GroupId;
  readonly servers: readonly string[];
  /** Whether the group is in the newest configuration. */
  readonly isMember: boolean;
  /** The number of the group's current configuration. */
  readonly configuration: number;
}

export interface ShardOverview {
  readonly shard: Shard;
  /** The owner in the newest configuration. */
  readonly owner: GroupId;
  /** Every group that holds data of the shard or is about to receive it. */
  readonly holders: readonly ShardHolder[];
  /** The total number of entries applied to the shard, in any group. Excludes reads. */
  readonly writes: number;
}

export interface ShardHolder {
  readonly gid: GroupId;
  readonly value: ShardValue;
  readonly context: ShardContext;
}
