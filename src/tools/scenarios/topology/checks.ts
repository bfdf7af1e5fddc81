/** The end-to-end properties of topology changes: no data is deleted, and every change finishes. */
import { GroupMachine } from '../../../../actors/shards/group-machine.js';
import {
  type Configuration,
  isQuorum,
  membersOf,
} from '../../../../machines/raft/configuration.js';
import type { RaftSnapshot } from '../../../../machines/raft/invariants.js';
import { hasReplicaPerServer } from '../../../../machines/topology/group-size.js';
import {
  allGroups,
  type GroupLayout,
  groupState,
  groupTitle,
  isChanging,
  isLost,
  nodesOn,
  type StoreLayout,
  serverIn,
  serverOf,
  stayingServers,
} from '../../../../machines/topology/layout.js';
import { type Cluster, controllerOf, newestState, type ReplicaRecord } from './cluster.js';

/** S80. Called when a server has deleted a replica's files. */
export function checkDeletion({ sim, replicas }: Cluster, deleted: ReplicaRecord): void {
  const generation = [...replicas.values()].filter((it) => it.generation === deleted.generation);
  const state = newestState(generation);
  if (state === undefined) return;
  const hasAll = ({ lastIndex }: ReplicaRecord): boolean => lastIndex >= state.lastApplied;
  if (!hasAll(deleted) || generation.some((it) => it.files === 'present' && hasAll(it))) return;
  const { machine } = state;
  if (!(machine instanceof GroupMachine)) {
    sim.violate(
      'topology.S80',
      `deleting ${deleted.name} lost the last copy of the controller's log`,
    );
    return;
  }
  const held = machine.slots.flatMap((slot, shard) => {
    return slot.serving !== undefined || slot.state.value === 'frozen' ? [shard] : [];
  });
  if (held.length === 0) sim.sometimes('topology: a group was retired');
  else
    sim.violate(
      'topology.S80',
      `deleting ${deleted.name} lost the last copy of shard ${held.join(', ')}`,
    );
}

/** Records that a run has exercised the groups that have a replica on each server. */
export function noteSizes({ sim }: Cluster, layout: StoreLayout): void {
  if (!hasReplicaPerServer(layout)) return;
  const staying = stayingServers(layout);
  for (const { nodes, removing = [] } of allGroups(layout)) {
    if (new Set(nodes.map((node) => serverOf(layout, node))).size === 5) {
      sim.sometimes('topology: a group has a replica on each of five servers');
    }
    if (removing.some((node) => !staying.includes(serverOf(layout, node) ?? ''))) {
      sim.sometimes('topology: a group has shrunk for a drain');
    }
  }
}

/** L13. Returns what has not finished yet, or undefined if the cluster matches its layout. */
export function unfinished(cluster: Cluster): string | undefined {
  const controller = controllerOf(cluster);
  const layout = controller?.layout;
  if (controller === undefined || layout === undefined) return 'the controller has no layout';
  for (const group of allGroups(layout)) {
    const problem = unfinishedGroup(cluster, layout, group);
    if (problem !== undefined) return `${groupTitle(group.gid)} ${problem}`;
  }
  const { newest, complete } = controller;
  if (complete < newest.number) return `configuration ${complete + 1} is not complete`;
  for (const { name, isLeaving, isReplaced } of layout.servers ?? []) {
    const isDraining = isLeaving === true && nodesOn(layout, name).length > 0;
    if (isDraining || isReplaced === true) return `server ${name} is still being drained`;
  }
  for (const { name, layout: copy } of cluster.servers.values()) {
    if (serverIn(layout, name) === undefined && copy !== undefined) return `${name} has not exited`;
    if (copy?.number !== layout.number) return `server ${name} does not have the newest layout`;
  }
  const listed = allGroups(layout).flatMap(({ nodes }) => nodes);
  const stray = [...cluster.replicas.values()].find(({ name, files }) => {
    return files === 'present' && !listed.includes(name);
  });
  return stray && `${stray.name} is retired, but its files are still in place`;
}

function unfinishedGroup(cluster: Cluster, layout: StoreLayout, group: GroupLayout) {
  if (groupState(group) !== 'serving') return `is ${groupState(group)}`;
  if (isChanging(group)) return `is adding [${group.adding}] and removing [${group.removing}]`;
  const homes = group.nodes.map((node) => serverOf(layout, node));
  const empty = stayingServers(layout).find((name) => !homes.includes(name));
  if (hasReplicaPerServer(layout) && empty !== undefined) return `has no replica on ${empty}`;
  const contexts = group.nodes.map((node) => contextOf(cluster, node));
  const dead = group.nodes.find((node, at) => contexts[at] === undefined || isLost(layout, node));
  if (dead !== undefined) return `has the dead replica ${dead}`;
  const configuration = contexts.find((it) => it?.leader != null)?.log.configurations.at(-1)?.[1];
  if (configuration === undefined) return 'has no leader';
  const wanted = `${group.nodes.toSorted()}`;
  const isRight = `${configuration.voters}` === wanted && `${membersOf(configuration)}` === wanted;
  return isRight ? undefined : `has the members ${membersOf(configuration)}, not ${wanted}`;
}

function contextOf({ sim, replicas }: Cluster, node: string): RaftSnapshot['context'] | undefined {
  return replicas.has(node) ? sim.state<RaftSnapshot>(node)?.context : undefined;
}

/**
 * Whether a group has no majority only because of a lost disk. That happens when a disk fails just
 * as an operator shrinks the group. No software can make progress then, so only safety is checked.
 */
export function hasLostMajority(cluster: Cluster): boolean {
  const layout = controllerOf(cluster)?.layout;
  if (layout === undefined) return false;
  const filesOf = (node: string) => cluster.replicas.get(node)?.files ?? 'present';
  const isIntact = (node: string) => filesOf(node) === 'present' && !isLost(layout, node);
  const isStuck = (configuration: Configuration): boolean =>
    isQuorum(configuration, (node) => filesOf(node) !== 'deleted') &&
    !isQuorum(configuration, isIntact);
  return allGroups(layout).some(({ nodes }) => {
    if (!nodes.some(isIntact)) return nodes.every((node) => filesOf(node) !== 'deleted');
    const contexts = nodes.flatMap((node) => contextOf(cluster, node) ?? []);
    const longest = contexts.sort((a, b) => b.log.lastIndex - a.log.lastIndex)[0];
    const configuration = longest?.log.configurations.at(-1)?.[1];
    return configuration !== undefined && isStuck(configuration);
  });
}
