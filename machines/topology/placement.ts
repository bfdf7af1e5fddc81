/**
 * Chooses the servers for replicas, so that each group survives the loss of any one server and
 * all servers carry a similar load. These functions only propose; the controller decides.
 */
import type { GroupId } from '../shards/configuration.js';
import { type ServerCommand, whyNoMajority } from './commands.js';
import { hasReplicaPerServer, mayShrink, PER_SERVER_MAX, stayingVoters } from './group-size.js';
import {
  allGroups,
  type GroupLayout,
  isChanging,
  isLost,
  nodesOn,
  replicaState,
  type StoreLayout,
  serverIn,
  serverOf,
  stayingServers,
  wantedVoters,
} from './layout.js';

/** A replica moves when the replica counts of two servers differ by more than this. */
const IMBALANCE_MAX = 1;

/**
 * Chooses the servers for a new group. Each replica gets its own server if there are enough
 * servers. An unreachable server is chosen last, but before any server gets a second replica. The
 * order depends on the group's number, which spreads the replicas that campaign first over the
 * servers.
 */
export function serversForGroup(
  servers: readonly string[],
  { gid, replicas }: { readonly gid: GroupId; readonly replicas: number },
  unreachable: readonly string[] = [],
): readonly string[] {
  const rotated = servers.map((_, at) => servers[(gid + at) % servers.length] as string);
  const isDown = (server: string): number => Number(unreachable.includes(server));
  const ordered = rotated.sort((a, b) => isDown(a) - isDown(b));
  if (ordered.length === 0) return [];
  return Array.from({ length: replicas }, (_, at) => ordered[at % ordered.length] as string);
}

/** The servers that may get new replicas: they are not being drained, and have a known disk. */
export function usableServers(layout: StoreLayout): readonly string[] {
  return stayingServers(layout).filter((name) => serverIn(layout, name)?.disk !== null);
}

/** The usable servers that are reachable, starting with the one that has the fewest replicas. */
function targetServers(layout: StoreLayout, unreachable: readonly string[]): readonly string[] {
  return usableServers(layout)
    .filter((name) => !unreachable.includes(name))
    .sort((a, b) => nodesOn(layout, a).length - nodesOn(layout, b).length || (a < b ? -1 : 1));
}

/** The server for one more replica of a group. Undefined in a store on a single server. */
export function serverForReplica(
  layout: StoreLayout,
  group: GroupLayout,
  unreachable: readonly string[],
): string | undefined {
  const homes = wantedVoters(layout, group).map((node) => serverOf(layout, node));
  const countOn = (server: string): number => homes.filter((it) => it === server).length;
  return targetServers(layout, unreachable).toSorted((a, b) => countOn(a) - countOn(b))[0];
}

export interface Reachability {
  /** The servers that cannot be reached now. They get no replicas. */
  readonly unreachable: readonly string[];
  /** The servers that have been unreachable for so long that groups stop waiting for them. */
  readonly givenUp: readonly string[];
}

/** The next command that improves the placement, or undefined if there is nothing to do now. */
export function nextPlacement(layout: StoreLayout, reach: Reachability): ServerCommand | undefined {
  const number = layout.number ?? 0;
  const groups = allGroups(layout);
  for (const group of groups) {
    const { gid } = group;
    const node = group.adding?.find((it) => {
      return isLost(layout, it) || reach.givenUp.includes(serverOf(layout, it) ?? '');
    });
    if (node === undefined) continue;
    if (node === layout.moving?.to) return { type: 'cancelMove', gid, node };
    // A later `growGroup` chooses another server, if one is free.
    if (hasReplicaPerServer(layout)) return { type: 'shrinkGroup', number, gid, node };
    const server = serverForReplica(layout, group, reach.unreachable);
    if (server !== undefined) return { type: 'moveReplica', number, gid, from: node, server };
  }
  if (layout.moving !== undefined) return undefined;
  const targets = targetServers(layout, reach.unreachable);
  for (const rule of RULES) {
    for (const group of groups) {
      const wanted = wantedVoters(layout, group);
      const voters = wanted.filter((node) => replicaState(group, node) === 'voting');
      const homes = wanted.filter((it) => !isLost(layout, it)).map((it) => serverOf(layout, it));
      const free = (servers: readonly string[]) => servers.filter((it) => !homes.includes(it));
      const view = { layout, group, voters, targets, free, unreachable: reach.unreachable };
      const change = rule(view);
      if (change !== undefined) return { ...change, number, gid: group.gid };
    }
  }
  return undefined;
}

interface GroupView {
  readonly layout: StoreLayout;
  readonly group: GroupLayout;
  readonly unreachable: readonly string[];
  /** The replicas of the group that can be moved. */
  readonly voters: readonly string[];
  /** See `targetServers`. */
  readonly targets: readonly string[];
  /** Filters a list down to the servers that have no intact replica of the group. */
  readonly free: (servers: readonly string[]) => readonly string[];
}

type GroupChange =
  | { readonly type: 'moveReplica'; readonly from: string; readonly server: string }
  | { readonly type: 'growGroup'; readonly server: string }
  | { readonly type: 'shrinkGroup'; readonly node: string };

/** Returns the change that the group needs, or undefined if it needs none or must wait. */
type Rule = (view: GroupView) => GroupChange | undefined;

function move(from: string | undefined, server: string | undefined): GroupChange | undefined {
  if (from === undefined || server === undefined) return undefined;
  return { type: 'moveReplica', from, server };
}

/**
 * Drops a replica of a drained server if no running server is free for it. The remaining voters
 * must have a running majority, or the change would stall the group.
 */
const shrink: Rule = ({ layout, group, voters, targets, free, unreachable }) => {
  if (isChanging(group) || free(targets).length > 0 || !mayShrink(layout, group)) return undefined;
  const staying = stayingVoters(layout, group);
  const node = voters.find((it) => {
    const rest = { gid: group.gid, voters: voters.filter((other) => other !== it) };
    return !staying.includes(it) && whyNoMajority(layout, rest, unreachable) === undefined;
  });
  return node === undefined ? undefined : { type: 'shrinkGroup', node };
};

/**
 * Adds a replica on a server that has none. A larger group may need a larger majority, so the group
 * grows only while all its voters are up.
 */
const grow: Rule = ({ layout, group, voters, targets, free }) => {
  const [server] = free(targets);
  if (!hasReplicaPerServer(layout) || isChanging(group) || server === undefined) return undefined;
  const isUp = (node: string) =>
    !isLost(layout, node) && targets.includes(serverOf(layout, node) ?? '');
  if (voters.length >= PER_SERVER_MAX || !voters.every(isUp)) return undefined;
  return { type: 'growGroup', server };
};

/**
 * Replaces a replica that has lost its disk. If the only servers without an intact replica of the
 * group are down, the group waits for one of them.
 *
 * A drain was accepted because enough servers were free for it. If the drain needs all of them, the
 * lost replica is rebuilt on its own server, even if that server has another replica of the group.
 */
const replaceLost: Rule = ({ layout, group, voters, targets, free }) => {
  const from = voters.find((node) => isLost(layout, node));
  const staying = stayingServers(layout);
  const freeCount = free(staying).length;
  const draining = voters.filter((node) => !staying.includes(serverOf(layout, node) ?? ''));
  if (from === undefined) return undefined;
  if (freeCount === 0) {
    const willBeDropped = draining.includes(from) && mayShrink(layout, group);
    return willBeDropped ? undefined : move(from, targets[0]);
  }
  const own = targets.find((it) => it === serverOf(layout, from));
  return move(from, own !== undefined && freeCount <= draining.length ? own : free(targets)[0]);
};

const emptyDraining: Rule = ({ layout, voters, targets, free }) => {
  const staying = stayingServers(layout);
  const from = voters.find((node) => !staying.includes(serverOf(layout, node) ?? ''));
  return move(from, free(targets)[0]);
};

/** Moves a replica if one server has two replicas of the group and another server has none. */
const separate: Rule = ({ layout, voters, targets, free }) => {
  const homes = voters.map((node) => serverOf(layout, node));
  const from = voters.find((_, at) => homes.indexOf(homes[at]) !== at);
  return move(from, free(targets)[0]);
};

/** Replaces a replica whose name includes no server, because other servers cannot reach it. */
const rename: Rule = ({ layout, voters, targets }) => {
  const isShared = (layout.servers?.length ?? 0) > 1;
  const from = isShared ? voters.find((node) => !node.includes('@')) : undefined;
  const origin = targets.find((it) => it === layout.origin);
  return move(from, origin);
};

const balance: Rule = ({ layout, voters, targets, free }) => {
  const [least = '', most = ''] = [targets[0], targets.at(-1)];
  const isUneven = nodesOn(layout, most).length - nodesOn(layout, least).length > IMBALANCE_MAX;
  const from = isUneven ? voters.find((node) => serverOf(layout, node) === most) : undefined;
  return move(from, free([least])[0]);
};

/** The placement rules, most urgent first. */
const RULES: readonly Rule[] = [
  shrink,
  replaceLost,
  emptyDraining,
  separate,
  rename,
  grow,
  balance,
];
