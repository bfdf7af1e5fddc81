/**
 * Repairs a store of cluster version 1 in which a deleted group still owns shards. The other
 * groups may be waiting for that group in the middle of shard moves, so they cannot follow any
 * further configuration. The repair resets them in two phases:
 *
 * 1. `halting`: each group abandons its moves, keeps every complete shard, and reports them.
 * 2. `resetting`: each shard goes to the group that holds it. A shard that no group holds is lost,
 *    and starts again empty.
 */
import { type GroupId, NO_GROUP, type ShardConfiguration } from '../shards/configuration.js';
import { rebalance } from '../shards/rebalance.js';
import { type LiveConfigurations, specOf } from './advance.js';
import { withGroup } from './edits.js';
import {
  allGroups,
  type Damage,
  dataGroups,
  type GroupLayout,
  groupOf,
  knownGroup,
  newGroup,
  replicaNumber,
  type StoreLayout,
  serverOf,
} from './layout.js';

export type RepairCommand =
  /** All groups have halted. `holders` has the group that holds each shard, or `NO_GROUP`. */
  | { readonly type: 'groupsHalted'; readonly holders: readonly GroupId[] }
  | { readonly type: 'groupsReset' };

/** Records the damage, if a live configuration lists a generation that has been deleted. */
export function withDamage(layout: StoreLayout, live: LiveConfigurations): StoreLayout {
  const deleted = live
    .flatMap(({ groups }) => groups)
    .filter(({ gid, servers }) => {
      const founder = groupOf(layout, gid)?.founders[0];
      const first = founder === undefined ? Number.POSITIVE_INFINITY : replicaNumber(gid, founder);
      return servers.every((node) => replicaNumber(gid, node) < first);
    });
  const [some] = deleted;
  if (some === undefined) return layout;
  const damage: Damage = {
    groups: [...new Set(deleted.map(({ gid }) => gid))],
    replicas: [...new Set(deleted.flatMap(({ servers }) => servers))],
    phase: 'halting',
    owners: [],
    lostShards: [],
    configuration: (live.at(-1) as ShardConfiguration).number,
  };
  // Any remaining group may hold shards, including one that was leaving. If none remains, a new
  // generation is started next to the controller's replicas.
  const remaining = dataGroups(layout);
  const groups = remaining.length > 0 ? remaining : [recreated(layout, some.gid)];
  return groups.reduce<StoreLayout>((it, group) => withGroup(it, { ...group, state: 'joining' }), {
    ...layout,
    damage,
  });
}

function recreated(layout: StoreLayout, gid: GroupId): GroupLayout {
  const [controller] = allGroups(layout) as [GroupLayout];
  const servers = controller.nodes.map((node) => serverOf(layout, node));
  return newGroup(gid, servers, knownGroup(layout, gid)?.named);
}

export function isRepairing({ damage }: StoreLayout): boolean {
  return damage !== undefined && damage.phase !== 'done';
}

/** The configuration that groups are reset to in the current phase. Halting assigns no owners. */
export function resetConfiguration(layout: StoreLayout, damage: Damage): ShardConfiguration {
  const groups = dataGroups(layout).map((group) => specOf(layout, group));
  if (damage.phase !== 'halting') {
    return { number: damage.configuration + 2, owners: damage.owners, groups };
  }
  const owners = Array.from({ length: layout.shards }, () => NO_GROUP);
  return { number: damage.configuration + 1, owners, groups };
}

/** Applies a repair command. Returns the same layout if the command belongs to another phase. */
export function afterRepairStep(layout: StoreLayout, command: RepairCommand): StoreLayout {
  const { damage } = layout;
  if (command.type === 'groupsReset') {
    if (damage?.phase !== 'resetting') return layout;
    return { ...layout, damage: { ...damage, phase: 'done' } };
  }
  if (damage?.phase !== 'halting') return layout;
  const { holders } = command;
  const spread = rebalance(holders, resetConfiguration(layout, damage).groups);
  const owners = holders.map((gid, shard) => (gid === NO_GROUP ? (spread[shard] as GroupId) : gid));
  const lostShards = holders.flatMap((gid, shard) => (gid === NO_GROUP ? [shard] : []));
  return { ...layout, damage: { ...damage, phase: 'resetting', owners, lostShards } };
}
