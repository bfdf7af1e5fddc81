/**
 * Changes to the shard configuration, as pure functions. Each derives the next configuration from
 * the newest one, or returns an error. The controller keeps and replicates the history.
 */
import {
  flawOf,
  GROUPS_MAX,
  type GroupId,
  type GroupSpec,
  isGroupId,
  isWeight,
  type Shard,
  type ShardConfiguration,
} from './configuration.js';
import { rebalance } from './rebalance.js';

export type Change =
  /** Adds groups and rebalances. */
  | { readonly type: 'join'; readonly groups: readonly GroupSpec[] }
  /** Removes groups. Their shards go to the remaining groups. */
  | {
      readonly type: 'leave';
      readonly gids: readonly GroupId[];
      /** Allows removing the last group, which discards all data. */
      readonly isEmptyAllowed: boolean;
    }
  /** Assigns shards to a group without rebalancing. A later join or leave may move them again. */
  | { readonly type: 'move'; readonly shards: readonly Shard[]; readonly gid: GroupId }
  /** Updates the replica addresses of an existing group. */
  | { readonly type: 'readdress'; readonly gid: GroupId; readonly servers: readonly string[] }
  /** Installs a configuration that the caller derived from the newest one. */
  | { readonly type: 'set'; readonly configuration: ShardConfiguration };

export type ChangeError =
  | 'groupExists'
  | 'unknownGroup'
  | 'lastGroup'
  | 'unknownShard'
  /** The configuration's number is not the next one, usually because another change came first. */
  | 'superseded'
  | 'invalid';

export type Changed =
  /** If the change has no effect, `configuration` is the current newest configuration. */
  | { readonly ok: true; readonly configuration: ShardConfiguration }
  | { readonly ok: false; readonly error: ChangeError; readonly detail: string };

export function changed(newest: ShardConfiguration, change: Change): Changed {
  switch (change.type) {
    case 'join':
      return join(newest, change.groups);
    case 'leave':
      return leave(newest, change.gids, change.isEmptyAllowed);
    case 'move':
      return move(newest, change.shards, change.gid);
    case 'readdress':
      return readdress(newest, change.gid, change.servers);
    case 'set':
      return set(newest, change.configuration);
  }
}

function join(newest: ShardConfiguration, joining: readonly GroupSpec[]): Changed {
  const known = new Set(newest.groups.map(({ gid }) => gid));
  for (const { gid, weight, servers } of joining) {
    if (known.has(gid)) return refused('groupExists', `group ${gid} is there already`);
    known.add(gid);
    if (!isGroupId(gid)) return refused('invalid', `${gid} is no number of a group`);
    if (!isWeight(weight)) return refused('invalid', `${weight} is no weight`);
    if (servers.length === 0) return refused('invalid', `group ${gid} has no servers`);
  }
  if (known.size > GROUPS_MAX) return refused('invalid', `there are at most ${GROUPS_MAX} groups`);
  if (joining.length === 0) return { ok: true, configuration: newest };
  const groups = [...newest.groups, ...joining].sort((a, b) => a.gid - b.gid);
  return next(newest, rebalance(newest.owners, groups), groups);
}

function leave(
  newest: ShardConfiguration,
  gids: readonly GroupId[],
  isEmptyAllowed: boolean,
): Changed {
  const unknown = gids.find((gid) => !newest.groups.some((it) => it.gid === gid));
  if (unknown !== undefined) return refused('unknownGroup', `there is no group ${unknown}`);
  const groups = newest.groups.filter(({ gid }) => !gids.includes(gid));
  if (groups.length === 0 && newest.groups.length > 0 && !isEmptyAllowed) {
    return refused('lastGroup', 'no group would be left to own the shards');
  }
  if (groups.length === newest.groups.length) return { ok: true, configuration: newest };
  return next(newest, rebalance(newest.owners, groups), groups);
}

function move(newest: ShardConfiguration, shards: readonly Shard[], gid: GroupId): Changed {
  const { owners, groups } = newest;
  if (!groups.some((it) => it.gid === gid)) {
    return refused('unknownGroup', `there is no group ${gid}`);
  }
  const unknown = shards.find((shard) => owners[shard] === undefined);
  if (unknown !== undefined) return refused('unknownShard', `there is no shard ${unknown}`);
  // Moving shards to their current owner is a no-op, and must not delete anything (J9).
  if (shards.every((shard) => owners[shard] === gid)) return { ok: true, configuration: newest };
  const moved = owners.map((owner, shard) => (shards.includes(shard) ? gid : owner));
  return next(newest, moved, groups);
}

function readdress(newest: ShardConfiguration, gid: GroupId, servers: readonly string[]): Changed {
  const group = newest.groups.find((it) => it.gid === gid);
  if (group === undefined) return refused('unknownGroup', `there is no group ${gid}`);
  if (group.servers.join() === servers.join()) return { ok: true, configuration: newest };
  const groups = newest.groups.map((it) => (it.gid === gid ? { ...it, servers } : it));
  return next(newest, newest.owners, groups);
}

function set(newest: ShardConfiguration, configuration: ShardConfiguration): Changed {
  const { number, owners } = configuration;
  if (number !== newest.number + 1) {
    return refused('superseded', `the newest configuration is ${newest.number}`);
  }
  const isOfOne = owners.length === newest.owners.length;
  const flaw = isOfOne ? flawOf(configuration) : `it has ${owners.length} shards`;
  return flaw === undefined ? { ok: true, configuration } : refused('invalid', flaw);
}

/** The next configuration with the same groups and new owners. Used for load balancing. */
export function redistributed(newest: ShardConfiguration, owners: readonly GroupId[]): Changed {
  return next(newest, owners, newest.groups);
}

/** Builds the next configuration. Validates it as a whole, in case the caller missed a flaw. */
function next(
  newest: ShardConfiguration,
  owners: readonly GroupId[],
  groups: readonly GroupSpec[],
): Changed {
  const configuration = { number: newest.number + 1, owners, groups };
  const flaw = flawOf(configuration);
  return flaw === undefined ? { ok: true, configuration } : refused('invalid', flaw);
}

function refused(error: ChangeError, detail: string): Changed {
  return { ok: false, error, detail };
}
