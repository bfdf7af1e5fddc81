/**
 * The slot map reported in cluster mode: the controller's latest configuration, plus the port of
 * each group. All ports run on one thread and share this map, so two ports never redirect a client
 * to each other. With several servers, each server has one port instead (see
 * `cluster/leader-ports.ts`).
 *
 * Every port is a client of all groups and can execute any command. A slot therefore belongs to its
 * new group as soon as the configuration changes. That group's port holds requests until the shard
 * arrives, so `ASK` redirects are never needed.
 */
import { createHash } from 'node:crypto';
import { SLOTS, shardOf } from '../../../../actors/shards/slots.js';
import type { GroupId, ShardConfiguration } from '../../../../machines/shards/configuration.js';
import type { ClientState } from '../clients/client-state.js';
import { type AnnouncingPort, addressFor, type PortAddress } from './announced.js';
import type { LeaderPorts, OtherPort } from './leader-ports.js';

export type SlotRange = readonly [first: number, last: number];

/** The owner of a port: a group ID, or a server name. */
export type PortOwner = GroupId | string;

export function clusterNodeId(owner: PortOwner): string {
  const kind = typeof owner === 'string' ? 'server' : 'group';
  return createHash('sha1').update(`conclave ${kind} ${owner}`).digest('hex');
}

export abstract class ClusterMap {
  /** The port of each group that has its own, including groups that have left. */
  readonly ports = new Map<GroupId, number>();
  protected readonly server: AnnouncingPort;
  /** The current groups, in ascending order. */
  protected groups: readonly GroupId[] = [];
  #owners: readonly GroupId[];
  #number = -1;

  constructor(shards: number, server: AnnouncingPort) {
    this.server = server;
    this.#owners = Array.from({ length: shards }, () => 0);
  }

  /** The node that the client is connected to. */
  abstract nodeOfClient(client: ClientState): PortOwner;
  /** The node that is reported as the owner of a group's slots. */
  protected abstract nodeOfGroup(gid: GroupId): PortOwner;
  /** The nodes to list for a client. */
  abstract nodesFor(client: ClientState): readonly (readonly [PortOwner, OtherPort])[];
  /** Where a client must send the commands for a slot. Undefined if no node serves it. */
  abstract route(client: ClientState, slot: number): PortAddress | 'here' | undefined;

  /** The number of the configuration that this map reflects. */
  get number(): number {
    return this.#number;
  }

  learn({ number, owners, groups }: ShardConfiguration): void {
    if (number <= this.#number) return;
    this.#number = number;
    this.#owners = owners;
    this.groups = groups.map(({ gid }) => gid);
  }

  protected groupOf(slot: number): GroupId {
    return this.#owners[shardOf(slot, this.#owners.length)] as GroupId;
  }

  shardsOf(owner: PortOwner): readonly number[] {
    const gids = this.groups.filter((gid) => this.nodeOfGroup(gid) === owner);
    return this.#owners.flatMap((gid, shard) => (gids.includes(gid) ? [shard] : []));
  }

  /** The owner's slot ranges in ascending order. Adjacent ranges are merged. */
  rangesOf(owner: PortOwner): readonly SlotRange[] {
    const count = this.#owners.length;
    const ranges: [number, number][] = [];
    for (const shard of this.shardsOf(owner)) {
      const [from, to] = [firstSlot(shard, count), firstSlot(shard + 1, count) - 1];
      const last = ranges.at(-1);
      if (last !== undefined && last[1] === from - 1) last[1] = to;
      else ranges.push([from, to]);
    }
    return ranges;
  }
}

/** Each group is a Redis Cluster node. */
export class GroupNodes extends ClusterMap {
  nodeOfClient({ gid }: ClientState): GroupId {
    return gid as GroupId;
  }

  protected nodeOfGroup(gid: GroupId): GroupId {
    return gid;
  }

  nodesFor(client: ClientState): readonly (readonly [GroupId, OtherPort])[] {
    const gids = new Set(this.groups.filter((gid) => this.ports.has(gid)));
    // A group that has left owns no slots, but its port must still list itself.
    gids.add(this.nodeOfClient(client));
    return [...gids].map((gid) => {
      const address = addressFor(client, this.server, this.ports.get(gid));
      return [gid, { address, isUnreachable: false }];
    });
  }

  route(client: ClientState, slot: number): PortAddress | 'here' | undefined {
    const gid = this.groupOf(slot);
    if (gid === client.gid) return 'here';
    const port = this.ports.get(gid);
    return port === undefined ? undefined : addressFor(client, this.server, port);
  }
}

/** Each server is a Redis Cluster node, and has the slots of the groups that it leads. */
export class ServerNodes extends ClusterMap {
  readonly #leaders: LeaderPorts;

  constructor(shards: number, server: AnnouncingPort, leaders: LeaderPorts) {
    super(shards, server);
    this.#leaders = leaders;
  }

  nodeOfClient(): string {
    return this.#leaders.own;
  }

  protected nodeOfGroup(gid: GroupId): string {
    return this.#leaders.serverOf(gid);
  }

  nodesFor(client: ClientState): readonly (readonly [string, OtherPort])[] {
    const { own, others } = this.#leaders;
    return [[own, { address: addressFor(client, this.server), isUnreachable: false }], ...others];
  }

  route(_: ClientState, slot: number): PortAddress | 'here' {
    return this.#leaders.elsewhere(this.groupOf(slot)) ?? 'here';
  }
}

/** Returns the first slot of a shard. This is the inverse of `shardOf`. */
function firstSlot(shard: number, shards: number): number {
  return Math.ceil((shard * SLOTS) / shards);
}
