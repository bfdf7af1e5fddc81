/**
 * Converts a version 1 layout into a layout that the controller owns. This bootstraps a new store,
 * and migrates one of cluster version 1. Version 1 has no group or replica states, so they
 * are derived from the shard configurations.
 */
import { groupIn, type ShardConfiguration } from '../shards/configuration.js';
import type { LiveConfigurations } from './advance.js';
import { withGroup } from './edits.js';
import {
  addressOf,
  allGroups,
  CONTROLLER_GROUP,
  type GroupLayout,
  LAYOUT_VERSION,
  type StoreLayout,
} from './layout.js';
import { withDamage } from './repair.js';

export function adopted(old: StoreLayout, live: LiveConfigurations): StoreLayout {
  const newest = live.at(-1) as ShardConfiguration;
  // Add the move last, because `withGroup` drops a move whose replicas have no states yet.
  const { moving, ...rest } = old;
  const layout = allGroups(old).reduce(
    (it, group) => withGroup(it, withStates(old, group, newest)),
    { ...rest, version: LAYOUT_VERSION } as StoreLayout,
  );
  const moved = allGroups(layout).find(({ gid }) => gid === moving?.gid);
  return withDamage(moving && moved ? withGroup({ ...layout, moving }, moved) : layout, live);
}

function withStates(old: StoreLayout, group: GroupLayout, newest: ShardConfiguration): GroupLayout {
  const { gid, nodes } = group;
  const adding = nodes.filter((node) => node === old.moving?.to);
  if (gid === CONTROLLER_GROUP) return { ...group, adding };
  if (newest.number === 0) return { ...group, state: 'joining' };
  const spec = groupIn(newest, gid);
  // The group was leaving, or its `join` was interrupted before it received any shard.
  if (spec === undefined) return { ...group, adding, state: 'leaving' };
  const listed = spec.servers.map((node) => addressOf(old, node));
  const isVoter = (node: string) => listed.includes(addressOf(old, node));
  // An unlisted replica is left over from an interrupted `add-replica` or `remove-replica`.
  const unlisted = nodes.filter((node) => !isVoter(node) && !adding.includes(node));
  const hasVoter = nodes.some((node) => isVoter(node) && !adding.includes(node));
  const removing = hasVoter ? unlisted : [];
  return { ...group, adding, removing, state: 'joining', weight: spec.weight };
}
