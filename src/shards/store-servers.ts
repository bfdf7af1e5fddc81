/** How the servers of a store come and go. Pure; what cannot be throws, and changes nothing. */
import { ConclaveError, usage } from '../errors.js';
import {
  allGroups,
  type StoreLayout,
  type StoreServer,
  serverOf,
  stayingServers,
} from './store-layout.js';

/**
 * Another server, or one that is known. One that has lost its data must not come back by itself:
 * its replicas have forgotten what they promised.
 */
export function withServer(layout: StoreLayout, server: StoreServer): StoreLayout {
  const { servers } = layout;
  // A store that began on one server is the first of its cluster.
  if (servers === undefined) throw new ConclaveError('REFUSED', 'it does not serve yet');
  const { name, disk, place } = server;
  const known = servers.find((it) => it.name === name);
  if (known === undefined) return { ...layout, servers: [...servers, server] };
  if (known.disk !== null && known.disk !== disk) {
    const order = `conclave admin replace ${name} ${name}`;
    const first =
      known.place === place
        ? 'put that back or, if it'
        : `give this one a name of its own (--name) or, if the one at ${known.place}`;
    const remedy = `${first} is lost for good: ${order}`;
    const message = `server '${name}' is known with another data directory: ${remedy}`;
    throw new ConclaveError('REFUSED', message);
  }
  if (known.disk === disk && known.place === place) return layout;
  // Also those that it was given since its disk was given up may have run on that one.
  const from = known.disk === null ? withLostDisk(layout, name) : layout;
  return withChanged(from, name, { disk, place });
}

/** A server whose disk was given up has it after all. Its lost replicas stay lost. */
export function withDiskBack(layout: StoreLayout, name: string, disk: string): StoreLayout {
  const isGivenUp = layout.servers?.some((it) => it.name === name && it.disk === null) === true;
  return isGivenUp ? withChanged(layout, name, { disk }) : layout;
}

/** Its replicas go to the others, which must have room for those of all that leave. */
export function withLeaving(
  layout: StoreLayout,
  name: string,
  isThere: (server: string) => boolean = () => true,
): StoreLayout {
  if (knownServer(layout, name).isLeaving === true) return layout;
  const staying = stayingServers(layout).filter((it) => it !== name);
  for (const { gid, nodes } of allGroups(layout)) {
    // One that is being replaced makes room.
    const left = nodes.filter((node) => node !== layout.moving?.from);
    const homes = left.map((node) => serverOf(layout, node) ?? '');
    const needed = homes.filter((it) => !staying.includes(it)).length;
    const free = staying.filter((it) => !homes.includes(it));
    if (!homes.includes(name) || free.filter(isThere).length >= needed) continue;
    const remedy =
      free.length >= needed
        ? `start ${free.filter((it) => !isThere(it)).join(', ')} first`
        : 'start another server with --join first, or remove that replica';
    const what = `the replica of ${titleOf(gid)} on '${name}'`;
    throw usage(`no other server is free for ${what}: ${remedy}`);
  }
  return withChanged(layout, name, { isLeaving: true });
}

export function withoutServer(layout: StoreLayout, name: string): StoreLayout {
  const server = knownServer(layout, name);
  if (nodesOn(layout, name).length > 0) {
    throw usage(`'${name}' has replicas: 'conclave admin drain ${name}' gives them to others`);
  }
  return { ...layout, servers: layout.servers?.filter((it) => it !== server) ?? [] };
}

/** Its data is lost: it is let in with an empty directory, and its replicas are replaced. */
export function withLostDisk(layout: StoreLayout, name: string): StoreLayout {
  knownServer(layout, name);
  const lost = new Set([...(layout.lost ?? []), ...nodesOn(layout, name)]);
  return { ...withChanged(layout, name, { disk: null }), lost: [...lost] };
}

/**
 * Throws `USAGE` unless each group of that server could change its members now: most of its
 * replicas are in reach. Otherwise the order would wait, and be carried out at the worst moment.
 */
export function assertQuorums(
  layout: StoreLayout,
  name: string,
  isThere: (server: string) => boolean,
): void {
  for (const { gid, nodes } of allGroups(layout)) {
    const voters = nodes.filter((node) => node !== layout.moving?.to);
    if (!voters.some((node) => serverOf(layout, node) === name)) continue;
    const away = voters.filter((node) => {
      return layout.lost?.includes(node) === true || !isThere(serverOf(layout, node) ?? '');
    });
    if (2 * away.length < voters.length) continue;
    const remedy = 'start their servers first';
    throw usage(`${titleOf(gid)} has no majority without ${away.join(', ')}: ${remedy}`);
  }
}

/** Whether some group has no majority without that server, though all others are there. */
export function isNeeded(layout: StoreLayout, name: string): boolean {
  const { moving, lost = [] } = layout;
  return allGroups(layout).some(({ nodes }) => {
    const voters = nodes.filter((node) => node !== moving?.to);
    const whole = voters.filter((node) => !lost.includes(node));
    const left = whole.filter((node) => serverOf(layout, node) !== name);
    return left.length < whole.length && 2 * left.length <= voters.length;
  });
}

function titleOf(gid: number): string {
  return gid === 0 ? 'the controller' : `group ${gid}`;
}

export function nodesOn(layout: StoreLayout, server: string): readonly string[] {
  const nodes = allGroups(layout).flatMap((group) => group.nodes);
  return nodes.filter((node) => serverOf(layout, node) === server);
}

/** Throws `USAGE`. */
export function knownServer({ servers = [] }: StoreLayout, name: string): StoreServer {
  const server = servers.find((it) => it.name === name);
  if (server !== undefined) return server;
  const names = servers.map((it) => it.name).join(', ');
  throw usage(`there is no server '${name}'; there are: ${names}`);
}

function withChanged(layout: StoreLayout, name: string, change: Partial<StoreServer>): StoreLayout {
  const { servers = [] } = layout;
  return {
    ...layout,
    servers: servers.map((it) => (it.name === name ? { ...it, ...change } : it)),
  };
}
