/**
 * The elementary edits of a layout, from which commands are built. Groups and replicas change
 * state only here, and only as their charts in `lifecycle.ts` allow.
 */

import { limit } from '../limits.js';
import type { GroupId } from '../shards/configuration.js';
import {
  allGroups,
  CONTROLLER_GROUP,
  type GroupLayout,
  groupOf,
  groupState,
  replicaName,
  replicaState,
  type StoreLayout,
  type StoreServer,
  wantedVoters,
} from './layout.js';
import { type GroupEvent, type ReplicaEvent, stepGroup, stepReplica } from './lifecycle.js';

/** Adds the group, or replaces the group with the same number. */
export function withGroup(layout: StoreLayout, group: GroupLayout): StoreLayout {
  const { gid, nodes, ...controller } = group;
  if (gid === CONTROLLER_GROUP) return tidied({ ...layout, controllers: nodes, controller });
  const groups = [...layout.groups.filter((it) => it.gid !== gid), group];
  return tidied({ ...layout, groups: groups.sort((a, b) => a.gid - b.gid) });
}

/**
 * Drops references to retired replicas. Also ends the pending move, unless its old replica is still
 * `voting` and its new replica is still `adding`.
 */
function tidied(layout: StoreLayout): StoreLayout {
  const { moving, lost = [], ...rest } = layout;
  const nodes = allGroups(layout).flatMap((group) => group.nodes);
  const stillLost = lost.filter((node) => nodes.includes(node));
  const group = moving && groupOf(layout, moving.gid);
  const isMoving =
    moving !== undefined &&
    group !== undefined &&
    replicaState(group, moving.from) === 'voting' &&
    replicaState(group, moving.to) === 'adding';
  return { ...rest, ...(isMoving && { moving }), ...(stillLost.length > 0 && { lost: stillLost }) };
}

/** Sends an event to a group's chart. Returns the same layout if the state does not change. */
export function afterGroupEvent(layout: StoreLayout, gid: GroupId, event: GroupEvent): StoreLayout {
  const group = groupOf(layout, gid);
  if (group === undefined || gid === CONTROLLER_GROUP) return layout;
  const state = stepGroup(groupState(group), event);
  if (state === groupState(group)) return layout;
  if (state !== 'retired') return withGroup(layout, { ...group, state });
  return withGroup(layout, { gid, founders: [], nodes: [], named: group.named, state });
}

/** Sends an event to a replica's chart. Returns the same layout if the state does not change. */
export function afterReplicaEvent(
  layout: StoreLayout,
  { gid, node }: { readonly gid: GroupId; readonly node: string },
  event: ReplicaEvent,
): StoreLayout {
  const group = groupOf(layout, gid);
  if (group === undefined) return layout;
  const state = stepReplica(replicaState(group, node), event);
  if (state === replicaState(group, node)) return layout;
  const without = (nodes: readonly string[] = []) => nodes.filter((it) => it !== node);
  return withGroup(layout, {
    ...group,
    nodes: state === 'retired' ? without(group.nodes) : group.nodes,
    adding: without(group.adding),
    removing: [...without(group.removing), ...(state === 'removing' ? [node] : [])],
  });
}

/** Adds a replica in the state `adding`, and returns its name too. */
export function withNewReplica(
  layout: StoreLayout,
  group: GroupLayout,
  server: string | undefined,
): readonly [StoreLayout, string] {
  const { gid, nodes, adding = [] } = group;
  const named = group.named + 1;
  const node = replicaName(gid, named, server);
  const grown = { ...group, named, nodes: [...nodes, node], adding: [...adding, node] };
  return [withGroup(layout, grown), node];
}

/** Raises the epoch of every group whose wanted voters differ from those in `before`. */
export function withEpochs(before: StoreLayout, after: StoreLayout): StoreLayout {
  return allGroups(after).reduce((layout, group) => {
    const old = groupOf(before, group.gid);
    const isSame =
      old !== undefined && `${wantedVoters(before, old)}` === `${wantedVoters(after, group)}`;
    return isSame ? layout : withGroup(layout, { ...group, epoch: (group.epoch ?? 0) + 1 });
  }, after);
}

export function withServerFields(
  layout: StoreLayout,
  name: string,
  fields: Partial<StoreServer>,
): StoreLayout {
  const { servers = [] } = layout;
  return {
    ...layout,
    servers: servers.map((it) => (it.name === name ? { ...it, ...fields } : it)),
  };
}

/** The maximum number of removed servers that the layout lists. The oldest is dropped first. */
const REMOVED_MAX = limit('topology.removedServers', 64, [1, 2]);

export function withoutServer(layout: StoreLayout, name: string): StoreLayout {
  const { servers = [], removed = [] } = layout;
  return {
    ...layout,
    servers: servers.filter((it) => it.name !== name),
    removed: [...removed.filter((it) => it !== name), name].slice(-REMOVED_MAX()),
  };
}
