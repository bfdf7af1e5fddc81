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
import type { LeaderPorts } from './leader-ports.js';

export type SlotRange = readonly [first: number, last: number];

/** The owner of a port: a group ID, or a server name. */
export type PortOwner = GroupId | string;

export function clusterNodeId(owner: PortOwner): string {
  const kind = typeof owner === 'string' ? 'server' : 'group';
  return createHash('sha1').update(`conclave ${kind} ${owner}`).digest('hex');
}

export class ClusterMap {
  /** The port of each group, including groups that have left. */
  readonly ports = new Map<GroupId, number>();
  /** Undefined if the store runs on a single server. */
  readonly leaders: LeaderPorts | undefined;
  #owners: readonly GroupId[];
  #groups: readonly GroupId[] = [];
  #number = -1;

  constructor(shards: number, leaders?: LeaderPorts) {
    this.leaders = leaders;
    this.#owners = Array.from({ length: shards }, () => 0);
  }

  /** The number of the configuration that this map reflects. */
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

  /** The current groups that have a port, in ascending order. */
  get groups(): readonly GroupId[] {
    return this.#groups.filter((gid) => this.ports.has(gid));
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

/** Returns the first slot of a shard. This is the inverse of `shardOf`. */
function firstSlot(shard: number, shards: number): number {
  return Math.ceil((shard * SLOTS) / shards);
}
