/** The binary encoding of shard configurations, used in commands, snapshots and replies. */
import type { GroupSpec, ShardConfiguration } from '../../machines/shards/configuration.js';
import { GROUPS_MAX, SHARDS_MAX } from '../../machines/shards/configuration.js';
import { count, list, type Schema, struct, text, u32 } from '../codec/schema.js';

export const ADDRESSES = list(text, GROUPS_MAX);

const GROUP_FIELDS = struct({ gid: u32, weight: u32, servers: ADDRESSES });

const GROUP: Schema<GroupSpec> = {
  write: GROUP_FIELDS.write,
  // Callers may print a configuration as JSON, so keep the field order of `GroupSpec`.
  read: (reader) => {
    const { gid, servers, weight } = GROUP_FIELDS.read(reader);
    return { gid, servers, weight };
  },
};

export const GROUPS = list(GROUP, GROUPS_MAX);

export const CONFIGURATION: Schema<ShardConfiguration> = struct({
  number: count,
  owners: list(u32, SHARDS_MAX),
  groups: GROUPS,
});
