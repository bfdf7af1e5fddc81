/** A group's state as reported to observers such as the visualizer. */
import type { GroupId, Shard } from '../../machines/shards/configuration.js';
import type { ShardHolder } from '../../machines/shards/overview.js';
import { encodeGroupStatus } from './group-commands.js';
import type { GroupMachine } from './group-machine.js';

export interface ShownGroup {
  readonly type: 'group';
  readonly gid: GroupId;
  /** The number of the group's current configuration. */
  readonly configuration: number;
  /** The shards that are not `absent`. */
  readonly shards: readonly ShownShard[];
}

export interface ShownShard extends Omit<ShardHolder, 'gid'> {
  readonly shard: Shard;
  /** Operations on this shard since the replica started. */
  readonly operations: number;
}

export function shownGroup({ gid, slots, configuration }: GroupMachine): ShownGroup {
  const shards = slots.flatMap(({ state, operations }, shard): ShownShard[] => {
    const { value, context } = state;
    return value === 'absent' ? [] : [{ shard, value, context, operations }];
  });
  return { type: 'group', gid, configuration: configuration.number, shards };
}

export function encodedStatus({ gid, slots, configuration, isSettled }: GroupMachine): Uint8Array {
  const shards = slots.flatMap(({ state: { value } }, shard) => {
    return value === 'absent' ? [] : [[shard, value] as const];
  });
  return encodeGroupStatus({ gid, number: configuration.number, isSettled, shards });
}
