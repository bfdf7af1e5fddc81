/**
 * Which replica goes to another server next, so that each group outlives any one of them and all
 * have their share. Pure, and one at a time: the next is decided when that has arrived.
 */
import type { GroupId } from '../../machines/shards/configuration.js';
import {
  allGroups,
  type GroupLayout,
  groupOf,
  type StoreLayout,
  serverOf,
  stayingServers,
} from './store-layout.js';

export interface WantedMove {
  readonly gid: GroupId;
  readonly from: string;
  /** The server that gets the new replica. */
  readonly server: string;
}

/** One server may have so many replicas more than another before one of them goes there. */
const DIFFERENCE_MAX = 1;

/** `isThere`: the server can be reached; nothing goes to one that cannot. */
export function nextMove(
  layout: StoreLayout,
  isThere: (server: string) => boolean,
): WantedMove | undefined {
  const staying = stayingServers(layout);
  // Whoever runs under the name of a lost disk may give way to an empty one at any moment.
  const hasDisk = (name: string) => layout.servers?.find((it) => it.name === name)?.disk !== null;
  const servers = staying.filter((name) => isThere(name) && hasDisk(name));
  if (servers.length === 0) return undefined;
  const counts = new Map(servers.map((server) => [server, 0]));
  for (const node of allGroups(layout).flatMap(({ nodes }) => nodes)) {
    const server = serverOf(layout, node) ?? '';
    const count = counts.get(server);
    if (count !== undefined) counts.set(server, count + 1);
  }
  // Those with the fewest come first.
  servers.sort((a, b) => (counts.get(a) ?? 0) - (counts.get(b) ?? 0) || (a < b ? -1 : 1));
  const groups = allGroups(layout);
  return (
    firstOf(groups, (group) => lostIn(group, layout, servers)) ??
    firstOf(groups, (group) => leavingIn(group, layout, { staying, servers })) ??
    firstOf(groups, (group) => crowdedIn(group, layout, servers)) ??
    firstOf(groups, (group) => namelessIn(group, layout, servers)) ??
    firstOf(groups, (group) => surplusIn(group, layout, { servers, counts }))
  );
}

/** Where one more replica of a group goes; undefined: the store is on one server. */
export function serverForOneMore(layout: StoreLayout, gid: GroupId): string | undefined {
  const staying = stayingServers(layout);
  const group = groupOf(layout, gid);
  const all = allGroups(layout).flatMap(({ nodes }) => nodes);
  const countOn = (nodes: readonly string[], server: string): number =>
    nodes.filter((node) => serverOf(layout, node) === server).length;
  const costs = staying.map((server): [number, string] => {
    return [1000 * countOn(group?.nodes ?? [], server) + countOn(all, server), server];
  });
  return costs.sort(([a], [b]) => a - b)[0]?.[1];
}

function firstOf(
  groups: readonly GroupLayout[],
  find: (group: GroupLayout) => WantedMove | undefined,
): WantedMove | undefined {
  for (const group of groups) {
    const found = find(group);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The disk of a replica is gone: another takes its place, on that server too. */
function lostIn(
  { gid, nodes }: GroupLayout,
  layout: StoreLayout,
  servers: readonly string[],
): WantedMove | undefined {
  const from = nodes.find((node) => layout.lost?.includes(node));
  if (from === undefined) return undefined;
  const others = nodes.filter((node) => !layout.lost?.includes(node));
  // It may have to be there first.
  const isAnyFree = free(others, layout, stayingServers(layout)).length > 0;
  const [server] = isAnyFree ? free(others, layout, servers) : servers;
  return server === undefined ? undefined : { gid, from, server };
}

function leavingIn(
  { gid, nodes }: GroupLayout,
  layout: StoreLayout,
  {
    staying,
    servers,
  }: { readonly staying: readonly string[]; readonly servers: readonly string[] },
): WantedMove | undefined {
  const from = nodes.find((node) => !staying.includes(serverOf(layout, node) ?? ''));
  const [server] = free(nodes, layout, servers);
  return from === undefined || server === undefined ? undefined : { gid, from, server };
}

/** Two of a group are on one server, and another server has none. */
function crowdedIn(
  { gid, nodes }: GroupLayout,
  layout: StoreLayout,
  servers: readonly string[],
): WantedMove | undefined {
  const homes = nodes.map((node) => serverOf(layout, node));
  const from = nodes.find((_, at) => homes.indexOf(homes[at]) !== at);
  const [server] = free(nodes, layout, servers);
  return from === undefined || server === undefined ? undefined : { gid, from, server };
}

/** Other servers cannot reach a replica by a name that says no server. */
function namelessIn(
  { gid, nodes }: GroupLayout,
  layout: StoreLayout,
  servers: readonly string[],
): WantedMove | undefined {
  const { origin } = layout;
  const from = nodes.find((node) => !node.includes('@'));
  if (from === undefined || origin === undefined || (layout.servers?.length ?? 0) < 2) {
    return undefined;
  }
  return servers.includes(origin) ? { gid, from, server: origin } : undefined;
}

function surplusIn(
  { gid, nodes }: GroupLayout,
  layout: StoreLayout,
  {
    servers,
    counts,
  }: { readonly servers: readonly string[]; readonly counts: ReadonlyMap<string, number> },
): WantedMove | undefined {
  const [server] = servers;
  const [most] = servers.slice(-1);
  if (server === undefined || most === undefined) return undefined;
  const difference = (counts.get(most) ?? 0) - (counts.get(server) ?? 0);
  if (difference <= DIFFERENCE_MAX || !free(nodes, layout, servers).includes(server)) {
    return undefined;
  }
  const from = nodes.find((node) => serverOf(layout, node) === most);
  return from === undefined ? undefined : { gid, from, server };
}

/** The servers that have none of these. */
function free(
  nodes: readonly string[],
  layout: StoreLayout,
  servers: readonly string[],
): readonly string[] {
  const taken = new Set(nodes.map((node) => serverOf(layout, node)));
  return servers.filter((server) => !taken.has(server));
}
