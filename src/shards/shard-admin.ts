/**
 * What an operator does with a sharded store while it serves. Each verb resolves when the change is
 * complete. What cannot be is refused by whoever decides it, the controller or a group's leader, so
 * that of two operators one is told; what is refused has changed nothing.
 */

import type { Status } from '../../actors/raft/clients.js';
import {
  type ControllerError,
  decodeChanged,
  encodeChange,
} from '../../actors/shards/controller-commands.js';
import type { Membership } from '../../machines/raft/configuration.js';
import type { Refusal } from '../../machines/raft/effects.js';
import type { Change } from '../../machines/shards/changes.js';
import {
  GROUP_ID_MAX,
  type GroupId,
  groupIn,
  isGroupId,
  isWeight,
  type Shard,
  type ShardConfiguration,
  WEIGHT_MAX,
} from '../../machines/shards/configuration.js';
import { ConclaveError, type ErrorCode, hasCode, usage } from '../errors.js';
import { Deadline } from '../raft/leader-watch.js';
import { askUntilTaken } from '../raft/patience.js';
import { performance, setTimeout } from '../timers.js';
import { assertRoomFor, type ChangeOfHolders } from './room-for-change.js';
import type { ShardEndpoint } from './shard-endpoint.js';
import type { ShardedSystem } from './sharded-system.js';
import { addressOf, CONTROLLER_GROUP, type GroupLayout, type ReplicaMove } from './store-layout.js';

/** A group that is to join: its number, or more. */
export type Joining =
  | GroupId
  | {
      readonly gid: GroupId;
      /** Default: as many as the first groups had. */
      readonly replicas?: number;
      /** Its share of the shards in proportion to the others'; 1 … 1000, default 1. */
      readonly weight?: number;
    };

export interface ReplicaStatus {
  readonly node: string;
  /** What it says of itself; null when it does not answer. */
  readonly status: Status | null;
}

export interface GroupReport {
  readonly gid: GroupId;
  /** The replica that leads in the highest term; null when none says so. */
  readonly leader: string | null;
  readonly replicas: readonly ReplicaStatus[];
  /** Those that the newest configuration gives it. */
  readonly shards: readonly Shard[];
}

export interface StoreReport {
  /** The newest configuration, and up to which one all is true. */
  readonly configuration: number;
  readonly complete: number;
  readonly shards: number;
  readonly controller: Omit<GroupReport, 'gid' | 'shards'>;
  readonly groups: readonly GroupReport[];
}

const REPLICAS_MAX = 31;
const MEMBERS_MS = 60_000;
const TRANSFER_MS = 10_000;
const AGAIN_MS = 20;

const CODES: Readonly<Record<ControllerError, ErrorCode>> = {
  groupExists: 'GROUP_EXISTS',
  unknownGroup: 'UNKNOWN_GROUP',
  lastGroup: 'LAST_GROUP',
  unknownShard: 'UNKNOWN_SHARD',
  superseded: 'BUSY',
  busy: 'BUSY',
  invalid: 'USAGE',
  unknownNumber: 'INPUT',
  forgotten: 'INPUT',
};

export interface AdminOptions {
  /**
   * An order rejects with `TIMEOUT` after about this long, and may still be carried out, as when a
   * group has lost most of its replicas; default: it waits as long as it takes.
   */
  readonly timeoutMs?: number;
}

export class ShardAdmin {
  readonly #system: ShardedSystem;
  readonly #client: ShardEndpoint;
  readonly #timeoutMs: number | undefined;

  constructor(system: ShardedSystem, client: ShardEndpoint, { timeoutMs }: AdminOptions = {}) {
    this.#system = system;
    this.#client = client;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Starts groups and gives them their share of the shards. Rejects with `GROUP_EXISTS`, and with
   * `USAGE` when it is no number of a group.
   */
  async join(...joining: readonly (Joining | readonly Joining[])[]): Promise<void> {
    const groups = joining.flat().map(joiningOf);
    if (groups.length === 0) throw usage('join which groups? Give their numbers');
    const number = await this.#system.orders.alone(async () => {
      const newest = await this.query();
      for (const { gid } of groups) {
        if (groupIn(newest, gid) === undefined) continue;
        throw new ConclaveError('GROUP_EXISTS', `group ${gid} is there already`);
      }
      const specs = await Promise.all(
        groups.map(async ({ gid, replicas, weight }) => {
          const { nodes: servers } = await this.#system.placement.startGroup(gid, replicas);
          return { gid, servers, weight };
        }),
      );
      return this.#change({ type: 'join', groups: specs });
    });
    await this.#complete(number);
  }

  /**
   * Gives the groups' shards to the others, and ends their replicas. Rejects with `UNKNOWN_GROUP`
   * and `LAST_GROUP`, and with `MEMORY_FULL` when the others cannot hold what it has.
   */
  async leave(...leaving: readonly (GroupId | readonly GroupId[])[]): Promise<void> {
    const gids = leaving.flat().map(checkedGroup);
    await this.#system.orders.alone(async () => {
      await this.#assertRoom({ verb: 'leave', gids });
      const number = await this.#change({ type: 'leave', gids, isEmptyAllowed: false });
      await this.#complete(number);
      for (const gid of gids) await this.#system.placement.stopGroup(gid);
    });
  }

  /**
   * Moves shards to a group, where they stay until a group joins or leaves. Rejects with
   * `UNKNOWN_GROUP` and `UNKNOWN_SHARD`, and with `MEMORY_FULL`.
   */
  async move(moving: Shard | readonly Shard[], gid: GroupId): Promise<void> {
    const shards = [moving].flat();
    for (const shard of shards) {
      if (Number.isInteger(shard) && shard >= 0 && shard < this.#system.shards) continue;
      const last = this.#system.shards - 1;
      throw new ConclaveError('UNKNOWN_SHARD', `shards are 0 to ${last}; there is no '${shard}'`);
    }
    await this.#assertRoom({ verb: 'move', shards, gid: checkedGroup(gid) });
    const number = await this.#change({ type: 'move', shards, gid });
    await this.#complete(number);
  }

  /** A configuration: which group has which shard; default: the newest. Rejects with `INPUT`. */
  query(number?: number): Promise<ShardConfiguration> {
    return this.#system.progress.configuration(number, this.#timeoutMs);
  }

  /**
   * Hands a group's leadership to one of its replicas. Rejects with `USAGE`, and with `TIMEOUT` (or
   * `BUSY`, while others are being made the leader) when this one does not take over.
   */
  async transfer(gid: GroupId, name: string): Promise<void> {
    const { nodes } = this.#group(gid);
    const node = this.#replica(gid, name);
    const { replicas } = this.#system;
    const deadline = new Deadline(this.#timeoutMs ?? TRANSFER_MS);
    const isDone = async () => (await replicas.leader(nodes, deadline.remainingMs)) === node;
    if (await isDone()) return;
    const outcome = await askUntilTaken(
      { type: 'transfer', target: node },
      {
        deadline,
        isPossible: () => !replicas.isDead(node),
        isDone,
        ask: (request) => replicas.administer(nodes, request, deadline.remainingMs),
      },
    );
    if (outcome.ok) return;
    throw new ConclaveError(
      codeOf(outcome.error),
      `'${node}' was not made the leader: ${outcome.detail}`,
    );
  }

  /**
   * Starts another replica of a group and makes it a member. Resolves with its name; rejects with
   * `MEMORY_FULL`.
   */
  addReplica(gid: GroupId): Promise<string> {
    return this.#system.orders.alone(async () => {
      const group = this.#group(gid);
      const { voters } = await this.#members(group);
      if (voters.length >= REPLICAS_MAX)
        throw usage(`a group has at most ${REPLICAS_MAX} replicas`);
      await this.#assertRoom({ verb: 'add-replica', gid });
      // One that was started when somebody was cut off before it became a member.
      const idle = group.nodes.find((node) => {
        return !voters.includes(node) && !this.#system.replicas.isDead(node);
      });
      const node = idle ?? (await this.#system.placement.startReplica(gid));
      await this.#setMembers(gid, [...voters, node]);
      return node;
    });
  }

  /** Takes a replica, dead or alive, out of its group and ends it. Rejects with `USAGE`. */
  removeReplica(gid: GroupId, name: string): Promise<void> {
    return this.#system.orders.alone(async () => {
      const group = this.#group(gid);
      const node = this.#replica(gid, name);
      const { voters } = await this.#members(group);
      const left = voters.filter((it) => it !== node);
      if (left.length === 0) throw usage(`'${node}' is the last replica of group ${gid}`);
      await this.#setMembers(gid, left);
      await this.#system.placement.stopReplica(gid, node);
    });
  }

  /** Tells all who ask for a group where its replicas are, by names that every server knows. */
  async readdress(): Promise<void> {
    const { groups } = await this.query();
    const { current } = this.#system.placement;
    for (const { gid, servers } of groups) {
      // Groups with whole names are left alone: their members may be changing.
      if (servers.some((it) => addressOf(current, it) !== it))
        await this.#tellMembers(gid, servers);
    }
  }

  /** Has one replica take the place of another, in one step of the group. */
  swapReplica({ gid, from, to }: ReplicaMove): Promise<void> {
    return this.#system.orders.alone(async () => {
      const { voters } = await this.#members(this.#group(gid));
      const next = [...voters.filter((it) => it !== from && it !== to), to];
      const isDone = !voters.includes(from) && voters.includes(to);
      await (isDone ? this.#tellMembers(gid, next) : this.#setMembers(gid, next));
    });
  }

  /** Ends a change of members that somebody has begun, either way; resolves with the voters. */
  settleMembers(gid: GroupId): Promise<readonly string[]> {
    return this.#system.orders.alone(async () => {
      const { voters } = await this.#members(this.#group(gid));
      await this.#setMembers(gid, voters);
      return voters;
    });
  }

  /** Has every living replica of a group here write a snapshot, behind which its log may go. */
  async snapshot(gid: GroupId): Promise<void> {
    const { nodes } = this.#group(gid);
    await this.#system.replicas.snapshot(nodes.filter(this.#system.isHere));
  }

  /** What the store's replicas say of themselves, and who has which shard. */
  async status(): Promise<StoreReport> {
    const { progress, groups, controllers, shards } = this.#system;
    const [{ newest, complete }, { owners }] = await Promise.all([progress.now(), this.query()]);
    const reports = groups.map(async ({ gid, nodes }): Promise<GroupReport> => {
      const own = owners.flatMap((owner, shard) => (owner === gid ? [shard] : []));
      return { gid, ...(await this.#report(nodes)), shards: own };
    });
    return {
      configuration: newest,
      complete,
      shards,
      controller: await this.#report(controllers),
      groups: await Promise.all(reports),
    };
  }

  async #assertRoom(request: ChangeOfHolders): Promise<void> {
    const { memory } = this.#system;
    if (memory === undefined) return;
    const memoryOf = (gid: GroupId) => memory.memoryOf(this.#system.groupOf(gid)?.nodes ?? []);
    assertRoomFor({ request, configuration: await this.query(), memoryOf, space: memory.space });
  }

  async #report(nodes: readonly string[]): Promise<Omit<GroupReport, 'gid' | 'shards'>> {
    const { replicas } = this.#system;
    const reports = nodes.map(async (node): Promise<ReplicaStatus> => {
      if (replicas.isDead(node)) return { node, status: null };
      return { node, status: await replicas.status(node).catch(() => null) };
    });
    const found = await Promise.all(reports);
    let leader: Status | undefined;
    for (const { status } of found) {
      if (status?.isLeader && status.currentTerm > (leader?.currentTerm ?? 0)) leader = status;
    }
    return { leader: leader?.id ?? null, replicas: found };
  }

  #group(gid: GroupId): GroupLayout {
    const group = this.#system.groupOf(gid === CONTROLLER_GROUP ? gid : checkedGroup(gid));
    if (group !== undefined) return group;
    throw new ConclaveError('UNKNOWN_GROUP', `there is no group ${gid}`);
  }

  /** By its name, or by its address, which a status shows. Throws `USAGE`. */
  #replica(gid: GroupId, name: string): string {
    const { nodes } = this.#group(gid);
    const { current } = this.#system.placement;
    const node = nodes.find((it) => it === name || addressOf(current, it) === name);
    if (node !== undefined) return node;
    throw usage(`group ${gid} has no replica '${name}'; it has ${nodes.join(', ')}`);
  }

  /** Resolves with the number of the configuration in which it is so. */
  async #change(change: Change): Promise<number> {
    const result = await this.#client.controller.result(
      'once',
      encodeChange(change),
      decodeChanged,
      this.#timeoutMs,
    );
    if (result.ok) return result.number;
    throw new ConclaveError(CODES[result.error], result.detail);
  }

  #complete(number: number): Promise<void> {
    return this.#system.progress.complete(number, this.#timeoutMs);
  }

  async #members({ nodes }: GroupLayout): Promise<Membership> {
    const { replicas } = this.#system;
    return (await replicas.status(await replicas.leader(nodes))).configuration;
  }

  /** The group agrees first, then everybody is told whom to ask. */
  async #setMembers(gid: GroupId, voters: readonly string[]): Promise<void> {
    const { nodes } = this.#group(gid);
    const request = { type: 'change', membership: { voters, learners: [] } } as const;
    const end = performance.now() + MEMBERS_MS;
    for (;;) {
      const outcome = await this.#system.replicas.administer(nodes, request, MEMBERS_MS);
      if (outcome.ok) break;
      if (outcome.error === 'invalid') throw usage(outcome.detail);
      // A leader that is new, or one that lost its office: it may have been done all the same.
      if (performance.now() > end) throw new ConclaveError(codeOf(outcome.error), outcome.detail);
      await pause();
    }
    await this.#tellMembers(gid, voters);
  }

  async #tellMembers(gid: GroupId, voters: readonly string[]): Promise<void> {
    // Whoever asks the controller knows its replicas by the layout.
    if (gid === CONTROLLER_GROUP) return;
    const { current } = this.#system.placement;
    const servers = voters.map((node) => addressOf(current, node));
    try {
      await this.#complete(await this.#change({ type: 'readdress', gid, servers }));
    } catch (error) {
      // Whoever wanted it to join or to leave was cut off: nobody asks for it.
      if (!hasCode(error, 'UNKNOWN_GROUP')) throw error;
    }
  }
}

/** Why a group's leader refused; only when it was busy is it sure that nothing has changed. */
function codeOf(refusal: Refusal): ErrorCode {
  if (refusal === 'invalid') return 'USAGE';
  return refusal === 'busy' ? 'BUSY' : 'TIMEOUT';
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
}

function checkedGroup(gid: GroupId): GroupId {
  if (isGroupId(gid)) return gid;
  throw usage(`a group has a whole number of 1 to ${GROUP_ID_MAX}, not '${gid}'`);
}

function joiningOf(joining: Joining): { gid: GroupId; weight: number; replicas?: number } {
  const given = typeof joining === 'object' ? joining : { gid: joining };
  const { gid, weight = 1, replicas } = given;
  checkedGroup(gid);
  if (!isWeight(weight)) throw usage(`a weight is a whole number of 1 to ${WEIGHT_MAX}`);
  if (replicas === undefined) return { gid, weight };
  if (Number.isInteger(replicas) && replicas >= 1 && replicas <= REPLICAS_MAX) {
    return { gid, weight, replicas };
  }
  throw usage(`a group has 1 to ${REPLICAS_MAX} replicas, not ${replicas}`);
}
