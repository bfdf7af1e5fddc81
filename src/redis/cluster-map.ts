/**
 * Who has which slot, as the ports of a cluster tell their clients: the controller's newest
 * configuration, and the port of each group. All ports are of one thread and see the same map, so
 * that no two of them ever send a client to each other. Several servers have a port each
 * instead: see `leader-ports.ts`.
 *
 * Any port can execute any command, because a port is a client of all groups. So a slot is its new
 * group's from the moment that the configuration says so: while the shard is on its way, that
 * group's port waits for it, and nobody needs `ASK` or `TRYAGAIN`.
 */
import { createHash } from 'node:crypto';
import { SLOTS, shardOf } from '../../actors/redis/slots.js';
import type { GroupId, ShardConfiguration } from '../../machines/shards/configuration.js';
import type { LeaderPorts } from './leader-ports.js';

export type SlotRange = readonly [first: number, last: number];

/** Whose port it is: a group's, or a server's. */
export type PortOwner = GroupId | string;

export function clusterNodeId(owner: PortOwner): string {
  const kind = typeof owner === 'string' ? 'server' : 'group';
  return createHash('sha1').update(`conclave ${kind} ${owner}`).digest('hex');
}

export class ClusterMap {
  /** By group, also of groups that have left. */
  readonly ports = new Map<GroupId, number>();
  /** Undefined: the store is on this server alone. */
  readonly leaders: LeaderPorts | undefined;
  #owners: readonly GroupId[];
  #groups: readonly GroupId[] = [];
  #number = -1;

  constructor(shards: number, leaders?: LeaderPorts) {
    this.leaders = leaders;
    this.#owners = Array.from({ length: shards }, () => 0);
  }

  /** The number of the configuration that it shows. */
  get number(): number {
    return this.#number;
  }

  learn({ number, owners, groups }: ShardConfiguration): void {
    if (number <= this.#number) return;
    this.#number = number;
    this.#owners = owners;
    this.#groups = groups.map(({ gid }) => gid);
  }

  ownerOf(slot: number): GroupId {
    return this.#owners[shardOf(slot, this.#owners.length)] as GroupId;
  }

  shardsOf(owner: PortOwner): readonly number[] {
    const gids = this.#groups.filter((gid) => (this.leaders?.serverOf(gid) ?? gid) === owner);
    return this.#owners.flatMap((gid, shard) => (gids.includes(gid) ? [shard] : []));
  }

  /** Those that have joined and have a port, ascending. */
  get groups(): readonly GroupId[] {
    return this.#groups.filter((gid) => this.ports.has(gid));
  }

  /** Ascending, neighbours as one. */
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

/** The first slot of a shard: see `shardOf`. */
function firstSlot(shard: number, shards: number): number {
  return Math.ceil((shard * SLOTS) / shards);
}
