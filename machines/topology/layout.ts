/**
 * The layout of a sharded store: its servers, its groups and their replicas. The controller owns
 * the layout and changes it by the commands in `commands.ts`. Each server keeps a copy in
 * `shards.json`, and runs the replicas that the layout gives it.
 */
import { type Configuration, NO_MEMBERS, simpleConfiguration } from '../raft/configuration.js';
import type { GroupId } from '../shards/configuration.js';
import type { GroupState, ReplicaState } from './lifecycle.js';

/** The controller's replicas are managed like a group. This is the number of that group. */
export const CONTROLLER_GROUP: GroupId = 0;

/**
 * The version of a layout that the controller owns. A layout of version 1 is either new or was
 * written at cluster version 1; a server hands it to the controller with the `adopt` command.
 */
export const LAYOUT_VERSION = 2;

/** Ends the messages about a group without a majority. */
export const RECOVERY_HINT = "if most servers are lost for good, see 'conclave recover --help'";

export interface GroupLayout {
  readonly gid: GroupId;
  /** The initial voters of this generation. The first name identifies the generation. */
  readonly founders: readonly string[];
  /** Every replica that is not retired, whatever its state. Empty for a retired group. */
  readonly nodes: readonly string[];
  /** How many replica names the group has used, over all generations. No name is used twice. */
  readonly named: number;
  /** Absent in a layout of version 1, and for the controller. Use `groupState`. */
  readonly state?: GroupState;
  /** The group's share of the shards, relative to other groups. Default 1. */
  readonly weight?: number;
  /** Groups from one `join` command have the same batch, and enter one configuration together. */
  readonly batch?: number;
  /** The replicas in the state `adding`. */
  readonly adding?: readonly string[];
  /** The replicas in the state `removing`. */
  readonly removing?: readonly string[];
  /** Increases whenever the wanted voters change. It fences delayed membership changes. */
  readonly epoch?: number;
}

/** Whether a server wants a replica of each group on each server; see `group-size.ts`. */
export type GroupSizing = 'perServer' | 'fixed';

export interface StoreServer {
  readonly name: string;
  /** The address at which the other servers reach this server: `HOST:PORT`. */
  readonly place: string;
  /**
   * The id of the server's data directory. Null means that the disk is lost, and that the server
   * may return with any directory.
   */
  readonly disk: string | null;
  /** The server is being drained: it gets no new replicas, and its replicas move away. */
  readonly isLeaving?: boolean;
  /** The controller removes the server as soon as it has no replicas. */
  readonly isReplaced?: boolean;
  /** Only the servers of a system report it, from cluster version 8 on. */
  readonly sizing?: GroupSizing;
}

/** A new replica, `to`, that replaces the voter `from` in one membership change. */
interface ReplicaMove {
  readonly gid: GroupId;
  readonly from: string;
  readonly to: string;
}

/** At cluster version 1, a group was deleted while it still owned shards; see `repair.ts`. */
export interface Damage {
  /** The deleted groups. */
  readonly groups: readonly GroupId[];
  /** The replicas of the deleted groups. A server that still has their files keeps the files. */
  readonly replicas: readonly string[];
  /** The next step of the repair. */
  readonly phase: 'halting' | 'resetting' | 'done';
  /** The owner of each shard after the repair. Empty while halting. */
  readonly owners: readonly GroupId[];
  /** The shards that had no remaining copy and were recreated empty. */
  readonly lostShards: readonly number[];
  /** The newest configuration before the repair. */
  readonly configuration: number;
}

export interface StoreLayout {
  readonly version: number;
  /** What the shards hold, such as `redis` or `kv`. */
  readonly content: string;
  readonly shards: number;
  /** The controller's replicas that are not retired. */
  readonly controllers: readonly string[];
  /** The numbers of groups and of replicas per group that the store was created with. */
  readonly first: { readonly groups: number; readonly replicas: number };
  /** In ascending order, including retired groups. */
  readonly groups: readonly GroupLayout[];
  /** The rest of the controller's `GroupLayout`. Absent until its replicas first change. */
  readonly controller?: Omit<GroupLayout, 'gid' | 'nodes'>;
  /** Absent for a store on a single server, which needs no name. */
  readonly servers?: readonly StoreServer[];
  /**
   * The server on which the store was created. It hosts the replicas whose names include no server.
   */
  readonly origin?: string;
  /** Increases by one with every change. Default 0. */
  readonly number?: number;
  /** At most one replica moves at a time, to limit the load of copying. */
  readonly moving?: ReplicaMove;
  /** Replicas whose disk is gone. They never run again, and new replicas replace them. */
  readonly lost?: readonly string[];
  /** The most recently removed servers, so that a repeated `remove` succeeds. */
  readonly removed?: readonly string[];
  readonly damage?: Damage;
  /** The cluster whose backup or recovered data the store was created from. */
  readonly restoredFrom?: string;
}

// ---- groups

/** Returns undefined if the group never existed or is retired. */
export function groupOf(layout: StoreLayout, gid: GroupId): GroupLayout | undefined {
  const group = knownGroup(layout, gid);
  return group !== undefined && group.nodes.length > 0 ? group : undefined;
}

/** Like `groupOf`, but also finds a retired group. */
export function knownGroup(layout: StoreLayout, gid: GroupId): GroupLayout | undefined {
  if (gid === CONTROLLER_GROUP) return controllerOf(layout);
  return layout.groups.find((it) => it.gid === gid);
}

/** The groups that are not retired, without the controller. */
export function dataGroups(layout: StoreLayout): readonly GroupLayout[] {
  return layout.groups.filter(({ nodes }) => nodes.length > 0);
}

/** The controller, followed by the groups that are not retired. */
export function allGroups(layout: StoreLayout): readonly GroupLayout[] {
  return [controllerOf(layout), ...dataGroups(layout)];
}

function controllerOf({ controllers, controller }: StoreLayout): GroupLayout {
  const first = { founders: controllers, named: controllers.length };
  return { ...first, ...controller, gid: CONTROLLER_GROUP, nodes: controllers };
}

export function groupState({ nodes, state = 'serving' }: GroupLayout): GroupState {
  return nodes.length === 0 ? 'retired' : state;
}

/** Whether the group belongs in the newest shard configuration. */
export function hasJoined(group: GroupLayout): boolean {
  const state = groupState(group);
  return state === 'joining' || state === 'serving';
}

/** `group 2`, or `the controller`. */
export function groupTitle(gid: GroupId): string {
  return gid === CONTROLLER_GROUP ? 'the controller' : `group ${gid}`;
}

/**
 * Creates a new generation of a group, with one replica on each of `servers`. In a single-server
 * store, the server is undefined.
 */
export function newGroup(
  gid: GroupId,
  servers: readonly (string | undefined)[],
  named = 0,
): GroupLayout {
  const nodes = servers.map((server, at) => replicaName(gid, named + at + 1, server));
  return { gid, founders: nodes, nodes, named: named + nodes.length };
}

// ---- replicas

/** Returns a replica's name, such as `c1`, `g2n3` or `g2n3@b`. */
export function replicaName(gid: GroupId, number: number, server?: string): string {
  const name = gid === CONTROLLER_GROUP ? `c${number}` : `g${gid}n${number}`;
  return server === undefined ? name : `${name}@${server}`;
}

/** The number in a replica's name, or NaN if the name is not that of a replica of the group. */
export function replicaNumber(gid: GroupId, node: string): number {
  const [name = ''] = node.split('@');
  const number = Number(/\d+$/.exec(name)?.[0]);
  return name === replicaName(gid, number) ? number : Number.NaN;
}

/**
 * The Raft configuration of a replica with an empty log. A replica that is not an initial voter
 * starts with no members and waits for the leader to add it.
 */
export function firstConfiguration({ founders }: GroupLayout, node: string): Configuration {
  if (!founders.includes(node)) return NO_MEMBERS;
  return simpleConfiguration({ voters: founders, learners: [] });
}

export function replicaState(group: GroupLayout, node: string): ReplicaState {
  if (!group.nodes.includes(node)) return 'retired';
  if (group.adding?.includes(node) === true) return 'adding';
  return group.removing?.includes(node) === true ? 'removing' : 'voting';
}

/** The voters of the last membership change that the controller knows to be committed. */
export function committedVoters(group: GroupLayout): readonly string[] {
  return group.nodes.filter((node) => replicaState(group, node) !== 'adding');
}

/** The voters that the group should have once its pending changes are committed. */
export function wantedVoters({ moving }: StoreLayout, group: GroupLayout): readonly string[] {
  return group.nodes.filter((node) => {
    return node !== moving?.from && replicaState(group, node) !== 'removing';
  });
}

/** Whether the controller is waiting for the group to commit its wanted voters. */
export function isChanging({ state, adding = [], removing = [] }: GroupLayout): boolean {
  return state === 'starting' || adding.length + removing.length > 0;
}

export function isLost({ lost = [] }: StoreLayout, node: string): boolean {
  return lost.includes(node);
}

/** The names of all retired replicas, without their servers. */
export function retiredNames(layout: StoreLayout): readonly string[] {
  return [controllerOf(layout), ...layout.groups].flatMap(({ gid, nodes, named }) => {
    const current = nodes.map((node) => replicaNumber(gid, node));
    const used = Array.from({ length: named }, (_, at) => at + 1);
    return used.filter((it) => !current.includes(it)).map((it) => replicaName(gid, it));
  });
}

// ---- servers

/** The server that has a replica. Undefined in a store on a single server. */
export function serverOf({ origin }: StoreLayout, node: string): string | undefined {
  const at = node.indexOf('@');
  return at < 0 ? origin : node.slice(at + 1);
}

/** Whether a replica is on this server. An undefined server is a store's only server. */
export function isOn(layout: StoreLayout, node: string, server: string | undefined): boolean {
  return (serverOf(layout, node) ?? server) === server;
}

/** The name by which every server can reach a replica. */
export function addressOf({ origin }: StoreLayout, node: string): string {
  return node.includes('@') || origin === undefined ? node : `${node}@${origin}`;
}

export function serverIn({ servers = [] }: StoreLayout, name: string): StoreServer | undefined {
  return servers.find((it) => it.name === name);
}

/** The servers that are not being drained. */
export function stayingServers({ servers = [] }: StoreLayout): readonly string[] {
  return servers.filter(({ isLeaving }) => isLeaving !== true).map(({ name }) => name);
}

export function nodesOn(layout: StoreLayout, server: string): readonly string[] {
  const nodes = allGroups(layout).flatMap((group) => group.nodes);
  return nodes.filter((node) => serverOf(layout, node) === server);
}

/** Whether some group would lose its majority if only this server were down. */
export function isNeeded(layout: StoreLayout, server: string): boolean {
  return allGroups(layout).some((group) => {
    const voters = committedVoters(group);
    const intact = voters.filter((node) => !isLost(layout, node));
    const left = intact.filter((node) => serverOf(layout, node) !== server);
    return left.length < intact.length && 2 * left.length <= voters.length;
  });
}
