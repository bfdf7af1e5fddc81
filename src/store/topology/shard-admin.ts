/**
 * The operator's commands for a sharded store. A topology change is recorded in the controller's
 * log, and finishes even if the caller stops waiting or this server dies. Each method resolves when
 * its change is complete. A refused command has changed nothing.
 */

import type { Status } from '../../../actors/raft/clients.js';
import {
  type ControllerError,
  decodeChanged,
  encodeChange,
} from '../../../actors/shards/controller-commands.js';
import { MEMBERS_MAX } from '../../../machines/raft/configuration.js';
import type { Refusal } from '../../../machines/raft/effects.js';
import {
  GROUP_ID_MAX,
  type GroupId,
  isGroupId,
  isWeight,
  type Shard,
  type ShardConfiguration,
  WEIGHT_MAX,
} from '../../../machines/shards/configuration.js';
import { drainWaitsFor } from '../../../machines/topology/drain-progress.js';
import { warningsOfChange, warningsOfMove } from '../../../machines/topology/fault-tolerance.js';
import {
  addressOf,
  CONTROLLER_GROUP,
  committedVoters,
  type GroupLayout,
  groupOf,
  hasJoined,
  wantedVoters,
} from '../../../machines/topology/layout.js';
import {
  type JoiningGroup,
  type TopologyRequest,
  whyCutOff,
} from '../../../machines/topology/requests.js';
import { type Abortable, abortable, signalOf } from '../../runtime/support/aborted.js';
import { Deadline } from '../../runtime/support/deadline.js';
import { ConclaveError, type ErrorCode, hasCode, usage } from '../../runtime/support/errors.js';
import { checkCallOptions, checkOptions, NUMBER } from '../../runtime/support/misspelt.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { type BaseClient, TIMEOUT_MS_MAX } from '../clients/base-client.js';
import { retryAdminRequest } from '../replicas/admin-retry.js';
import type { Content } from '../replicas/options.js';
import { type Replicas, withCodeOfCause } from '../replicas/replicas.js';
import type { ClusterUpgrade } from './cluster-upgrade.js';
import { assertMemoryFor, type ChangeOfHolders } from './memory-check.js';
import { PendingRequest } from './pending-request.js';
import type { ProgressClient } from './progress.js';
import type { Reconciler } from './reconciler.js';
import type { MeasuredServer } from './server-report.js';
import { type ShardSurvey, surveyShards } from './shard-survey.js';
import type { ShardedLayout } from './sharded-layout.js';

/** A group to add: its id, or its id with options. */
export type Joining =
  | GroupId
  | {
      readonly gid: GroupId;
      /** The number of replicas. Default: the same as in the initial groups. */
      readonly replicas?: number;
      /** The group's relative share of the shards, from 1 to 1000; default 1. */
      readonly weight?: number;
    };

/** One replica in a `StoreReport`. */
export interface ReplicaStatus {
  readonly node: string;
  /** The replica's own report, or null if it does not reply. */
  readonly status: Status | null;
}

/** One group in a `StoreReport`. */
export interface GroupReport {
  readonly gid: GroupId;
  /** The leader with the highest term, or null if no replica claims to lead. */
  readonly leader: string | null;
  readonly replicas: readonly ReplicaStatus[];
  /** The group's shards in the newest configuration. */
  readonly shards: readonly Shard[];
}

/** The result of `ShardAdmin.status`. */
export interface StoreReport extends ShardSurvey {
  /** The cluster's id. Absent on a single server. */
  readonly clusterId?: string;
  /** The newest configuration. All shard moves up to configuration `complete` have finished. */
  readonly configuration: number;
  readonly complete: number;
  readonly shards: number;
  /** The version of the formats that the store uses. It rises at the end of a rolling upgrade. */
  readonly clusterVersion: number;
  readonly controller: Omit<GroupReport, 'gid' | 'shards'>;
  readonly groups: readonly GroupReport[];
  /** Shards that an earlier release deleted and that were recreated empty. Usually absent. */
  readonly lostShards?: readonly Shard[];
}

const TRANSFER_MS = 10_000;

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

/** The options that apply to every command of a `ShardAdmin`. */
export interface AdminOptions {
  /**
   * A command rejects with `TIMEOUT` after about this long, for example when a group has lost most
   * of its replicas. The change may still happen. Default: it waits as long as it takes.
   */
  readonly timeoutMs?: number;
  /** Aborting it rejects the pending commands with `INTERRUPTED`. The changes may still happen. */
  readonly signal?: AbortSignal;
  /**
   * Makes a repeated command succeed without effect, as `conclave admin` does. By default a
   * repeated `join`, `leave` or `removeReplica` changes nothing and rejects. Repeating a finished
   * `addReplica` adds another replica, unless the call has a `count`.
   */
  readonly idempotent?: boolean;
  /** Receives a warning if a command has lowered a group's fault tolerance. It is logged too. */
  readonly onWarning?: (message: string) => void;
}

/** The options of `ShardAdmin.addReplica`. */
export interface AddReplicaOptions extends Abortable {
  /** How many replicas the group should have. Default: one more than now. */
  readonly count?: number | undefined;
}

/** The parts of the store that an admin uses. */
export interface AdminStore {
  readonly replicas: Replicas<ShardedLayout>;
  readonly placement: Reconciler;
  readonly progress: ProgressClient;
  readonly controller: BaseClient;
  readonly content: Content;
  /** The cluster's id. Undefined on a single server. */
  readonly cluster?: string | undefined;
  /** Undefined on a single server. */
  servers(): Promise<readonly MeasuredServer[]> | undefined;
  /** Undefined on a single server. */
  readonly upgrade: ClusterUpgrade | undefined;
  /** Excludes a group's leader from balancing for the rest of its term. */
  pinLeader?(gid: GroupId, node: string, term: number): void;
  /** Why a replica on this server last failed to boot. */
  lastFailure(): unknown;
  /** Resolves when the replicas that this server is stopping have ended. */
  stopped(): Promise<unknown>;
}

/** One call of a command. `isFresh` says that it has just fetched the newest layout. */
interface Call {
  readonly signal?: AbortSignal | undefined;
  readonly isFresh?: boolean;
}

type Work<T> = (call: Call) => Promise<T>;

const ALONE = 'this server is not part of a cluster: restart it with --join to add servers';

/**
 * Changes the groups, replicas, servers and shard assignment of a store while it serves.
 *
 * @example
 * const admin = store.admin({ idempotent: true });
 * await admin.join(3);
 * await admin.move([4, 5], 3);
 */
export class ShardAdmin {
  readonly #store: AdminStore;
  readonly #timeoutMs: number | undefined;
  readonly #signal: AbortSignal | undefined;
  readonly #isIdempotent: boolean;
  readonly #onWarning: AdminOptions['onWarning'];

  constructor(store: AdminStore, options: AdminOptions = {}) {
    this.#store = store;
    this.#timeoutMs = options.timeoutMs;
    this.#signal = options.signal;
    this.#isIdempotent = options.idempotent === true;
    this.#onWarning = options.onWarning;
  }

  /**
   * Starts groups and gives them their share of the shards. Rejects with `GROUP_EXISTS`, and with
   * `USAGE` for an invalid group number or if too many servers are down.
   */
  async join(...joining: readonly (Joining | readonly Joining[] | Abortable)[]): Promise<void> {
    this.#assertDivisible('join');
    const [given, options] = splitOptions<Joining>(joining);
    const groups = given.map(joiningOf);
    if (groups.length === 0) throw usage('join needs the number of at least one group');
    await this.#change('join', options, async (call) => {
      for (const { gid, replicas } of groups) {
        const group = groupOf(this.#store.placement.current, gid);
        if (group === undefined) continue;
        const sizes = [undefined, group.founders.length, committedVoters(group).length];
        if (this.#isIdempotent ? !sizes.includes(replicas) : hasJoined(group)) throw exists(gid);
      }
      const isNew = await this.#request({ type: 'join', groups }, call);
      if (!isNew && !this.#isIdempotent) throw exists(groups[0]?.gid);
    });
  }

  /**
   * Gives the groups' shards to the other groups, and retires their replicas. Rejects with
   * `UNKNOWN_GROUP`, `LAST_GROUP`, and `MEMORY_FULL` if the other groups cannot hold the shards.
   */
  async leave(...leaving: readonly (GroupId | readonly GroupId[] | Abortable)[]): Promise<void> {
    this.#assertDivisible('leave');
    const [given, options] = splitOptions<GroupId>(leaving);
    const gids = given.map(checkedGroup);
    await this.#change('leave', options, async (call) => {
      if (!this.#isIdempotent) for (const gid of gids) this.#group(gid);
      await this.#assertMemory({ verb: 'leave', gids });
      await this.#request({ type: 'leave', gids }, call);
    });
  }

  /**
   * Moves shards to a group. A later join or leave may move them again, and so may `balanceMs`.
   * Rejects with `UNKNOWN_GROUP`, `UNKNOWN_SHARD` and `MEMORY_FULL`.
   */
  async move(moving: Shard | readonly Shard[], gid: GroupId, options?: Abortable): Promise<void> {
    this.#assertDivisible('move');
    const shards = [moving].flat();
    for (const shard of shards) {
      if (Number.isInteger(shard) && shard >= 0 && shard < this.#store.placement.current.shards)
        continue;
      const last = this.#store.placement.current.shards - 1;
      throw new ConclaveError('UNKNOWN_SHARD', `shards are 0 to ${last}; there is no '${shard}'`);
    }
    checkedGroup(gid);
    await this.#change('move', options, async (call) => {
      await this.#assertMemory({ verb: 'move', shards, gid });
      const { owners } = await this.query();
      call.signal?.throwIfAborted();
      const { controller, placement } = this.#store;
      const change = encodeChange({ type: 'move', shards, gid });
      const result = await controller.result('once', change, decodeChanged, this.#timeoutMs);
      if (!result.ok) throw new ConclaveError(CODES[result.error], result.detail);
      const sources = shards.map((shard) => owners[shard] ?? gid);
      this.#warn(warningsOfMove(placement.current, placement.current, { sources, gid }));
      await this.#store.progress.complete(result.number, this.#timeoutMs);
    });
  }

  /** A shard configuration, by default the newest. Rejects with `INPUT` for an unknown number. */
  query(number?: number, options?: Abortable): Promise<ShardConfiguration> {
    const { progress } = this.#store;
    return this.#call('query', options, () => progress.configuration(number, this.#timeoutMs));
  }

  /**
   * Makes a replica the leader of its group. Leader balancing respects this choice until the
   * group's next election or this server's restart. Rejects with `USAGE`, with `TIMEOUT` if the
   * replica does not take over, and with `BUSY` during another transfer.
   */
  transfer(gid: GroupId, name: string, options?: Abortable): Promise<void> {
    return this.#call('transfer', options, async () => {
      const node = this.#replica(gid, name);
      await this.#transfer(gid, node);
      // The replica may still be counting votes, but it already has its new term.
      const status = await this.#store.replicas.status(node).catch(() => undefined);
      if (status !== undefined) this.#store.pinLeader?.(gid, node, status.currentTerm);
    });
  }

  async #transfer(gid: GroupId, node: string): Promise<void> {
    const { nodes } = this.#group(gid);
    const { replicas } = this.#store;
    const deadline = new Deadline(this.#timeoutMs ?? TRANSFER_MS);
    const isDone = async () => (await replicas.leader(nodes, deadline.remainingMs)) === node;
    if (await isDone()) return;
    const outcome = await retryAdminRequest(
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
   * Starts another replica of a group and makes it a voter. Resolves with the name of the newest
   * voter. With `count`, it does nothing if the group already has that many replicas. Rejects with
   * `MEMORY_FULL`.
   */
  async addReplica(gid: GroupId, options?: AddReplicaOptions): Promise<string> {
    checkCallOptions('addReplica', options, { count: NUMBER, signal: 0 });
    const { count, ...rest } = typeof options === 'object' ? options : {};
    return this.#change('addReplica', rest, async (call) => {
      const { length } = wantedVoters(this.#store.placement.current, this.#group(gid));
      if ((count ?? length + 1) > length) await this.#assertMemory({ verb: 'add-replica', gid });
      const request = { type: 'addReplica', gid, ...(count !== undefined && { count }) } as const;
      const mustAdd = !this.#isIdempotent && count === undefined;
      // If another `addReplica` is in progress, this request only waits for it to finish. Repeat
      // the request in that case, so that this call adds a replica too.
      while (!(await this.#request(request, call)) && mustAdd);
      const node = committedVoters(this.#group(gid)).at(-1) as string;
      await this.#announced(gid);
      return node;
    });
  }

  /** Takes a replica, dead or alive, out of its group and retires it. Rejects with `USAGE`. */
  removeReplica(gid: GroupId, name: string, options?: Abortable): Promise<void> {
    return this.#change('removeReplica', options, async (call) => {
      const node = this.#isIdempotent ? name : this.#replica(gid, name);
      await this.#request({ type: 'removeReplica', gid, node }, call);
      await this.#announced(gid);
    });
  }

  /**
   * Moves a server's replicas to the other servers. Rejects with `USAGE` if no server is free for
   * one of them, and with `BUSY` if the drain is cancelled.
   */
  drain(server: string, options?: Abortable): Promise<void> {
    return this.#changeServers({ type: 'drain', server }, options);
  }

  /** Cancels a drain or a replacement. The server gets its share of the replicas again. */
  undrain(server: string, options?: Abortable): Promise<void> {
    return this.#changeServers({ type: 'undrain', server }, options);
  }

  /** Removes a server that has no replicas from the cluster. The server then stops. */
  remove(server: string, options?: Abortable): Promise<void> {
    return this.#changeServers({ type: 'remove', server }, options);
  }

  /**
   * Drains `server` and removes it, provided that `by` is a running member. If `server` and `by`
   * are the same name, that server may rejoin with an empty data directory. Use this after it has
   * lost its disk.
   */
  replace(server: string, by: string, options?: Abortable): Promise<void> {
    return this.#changeServers({ type: 'replace', server, by }, options);
  }

  /**
   * Finishes a rolling upgrade without the named servers, which must be unreachable. A cluster
   * finishes by itself once all its servers run the new release, so only a lost server makes this
   * call necessary. Rejects with `REFUSED` if another server is down or runs the old release.
   *
   * @example
   * await admin.finishUpgrade(['c']);
   * await admin.replace('c', 'c');
   */
  finishUpgrade(without: readonly string[] = [], options?: Abortable): Promise<void> {
    return this.#call('finishUpgrade', options, async () => this.#store.upgrade?.finish(without));
  }

  /** Makes this server's live replicas of a group write snapshots, so that their logs shrink. */
  snapshot(gid: GroupId, options?: Abortable): Promise<void> {
    const { replicas } = this.#store;
    return this.#call('snapshot', options, async () => {
      await replicas.snapshot(this.#group(gid).nodes.filter(replicas.layout.isHere));
    });
  }

  /** The status of every replica, the owner, size and rate of each shard, and the shard moves. */
  status(options?: Abortable): Promise<StoreReport> {
    return this.#call('status', options, () => this.#status());
  }

  /**
   * The servers of the cluster, with their replicas and their connections to this server.
   *
   * @example
   * for (const { server, isConnected } of await admin.servers()) console.log(server, isConnected);
   */
  servers(options?: Abortable): Promise<readonly MeasuredServer[]> {
    return this.#call(
      'servers',
      options,
      () => this.#store.servers() ?? Promise.reject(usage(ALONE)),
    );
  }

  #assertDivisible(verb: string): void {
    if (this.#store.content.isIndivisible !== true) return;
    const remedy = 'use addReplica, or start another server with the join option';
    throw usage(
      `cannot ${verb}: a state machine has one group and no shards; to grow it, ${remedy}`,
    );
  }

  async #status(): Promise<StoreReport> {
    const { progress, replicas } = this.#store;
    const { groups, current } = replicas.layout;
    const { controllers, shards } = current;
    const [{ newest, complete }, { owners }] = await Promise.all([progress.now(), this.query()]);
    const { lostShards = [] } = this.#store.placement.current.damage ?? {};
    const reports = groups.map(async ({ gid, nodes }): Promise<GroupReport> => {
      const own = owners.flatMap((owner, shard) => (owner === gid ? [shard] : []));
      return { gid, ...(await this.#report(nodes)), shards: own };
    });
    const survey = surveyShards(this.#store);
    const { cluster } = this.#store;
    return {
      ...(cluster !== undefined && { clusterId: cluster }),
      configuration: newest,
      complete,
      shards,
      clusterVersion: replicas.system.clusterVersion,
      controller: await this.#report(controllers),
      groups: await Promise.all(reports),
      ...(await survey),
      ...(lostShards.length > 0 && { lostShards }),
    };
  }

  async #assertMemory(request: ChangeOfHolders): Promise<void> {
    const memory = this.#store.replicas.capacity;
    if (memory === undefined) return;
    const memoryOf = (gid: GroupId) =>
      memory.memoryOf(groupOf(this.#store.placement.current, gid)?.nodes ?? []);
    const configuration = await this.query();
    const { space, remedy } = memory;
    assertMemoryFor({ request, configuration, memoryOf, space, remedy });
  }

  async #report(nodes: readonly string[]): Promise<Omit<GroupReport, 'gid' | 'shards'>> {
    const { answers, leader } = await this.#store.replicas.survey(nodes);
    const replicas = nodes.map((node) => ({ node, status: answers.get(node) ?? null }));
    return { leader: leader?.id ?? null, replicas };
  }

  #group(gid: GroupId): GroupLayout {
    const group = groupOf(
      this.#store.placement.current,
      gid === CONTROLLER_GROUP ? gid : checkedGroup(gid),
    );
    if (group !== undefined) return group;
    throw new ConclaveError('UNKNOWN_GROUP', `there is no group ${gid}`);
  }

  /** Finds a replica by its name, or by the address that a status shows. Throws `USAGE`. */
  #replica(gid: GroupId, name: string): string {
    const { nodes } = this.#group(gid);
    const { current } = this.#store.placement;
    const node = nodes.find((it) => it === name || addressOf(current, it) === name);
    if (node !== undefined) return node;
    throw usage(`group ${gid} has no replica '${name}'; it has ${nodes.join(', ')}`);
  }

  /** Runs `work` until this call's signal, or this admin's signal, is aborted. */
  async #call<T>(name: string, options: Abortable | undefined, work: Work<T>): Promise<T> {
    const signals = [signalOf(options), this.#signal].filter((it) => it !== undefined);
    const signal = signals.length > 1 ? AbortSignal.any(signals) : signals[0];
    checkCallOptions(name, options, { signal: 0 });
    return abortable(name, signal, () => work({ signal }));
  }

  /** Like `#call`, but first catches up with commands that other servers have completed. */
  #change<T>(name: string, options: Abortable | undefined, work: Work<T>): Promise<T> {
    const { placement } = this.#store;
    return this.#call(name, options, async ({ signal }) => {
      const problem = whyCutOff(placement.current, placement.unreachable);
      if (problem !== undefined) throw usage(problem);
      return work({ signal, isFresh: await new Promise((resolve) => placement.refresh(resolve)) });
    });
  }

  async #changeServers(request: TopologyRequest, options: Abortable | undefined): Promise<void> {
    if (!this.#store.placement.isInCluster) throw usage(ALONE);
    await this.#call(request.type, options, (call) => this.#request(request, call));
  }

  /** Resolves with false if an earlier command had already asked for the same change. */
  async #request(request: TopologyRequest, { signal, isFresh }: Call = {}): Promise<boolean> {
    const { placement, lastFailure, stopped } = this.#store;
    const [failureBefore, before] = [lastFailure(), placement.current];
    const timeoutMs = this.#timeoutMs;
    let pending: PendingRequest | undefined;
    let timer: NodeJS.Timeout | undefined;
    const begin = (finished: (isNew: boolean) => void, failed: (error: unknown) => void): void => {
      pending = new PendingRequest(placement, request, { finished, failed }, isFresh);
      if (timeoutMs === undefined || timeoutMs > TIMEOUT_MS_MAX) return;
      timer = setTimeout(() => failed(this.#timeoutOf(request)), timeoutMs);
    };
    try {
      const isNew = await abortable(request.type, signal, () => new Promise<boolean>(begin));
      this.#warn(warningsOfChange(before, placement.current));
      return isNew;
    } catch (error) {
      // The controller cancels a command whose replica cannot boot. Report the boot failure as the
      // reason.
      const isBootFailure = hasCode(error, 'BUSY') && lastFailure() !== failureBefore;
      throw isBootFailure ? withCodeOfCause(lastFailure()) : error;
    } finally {
      clearTimeout(timer);
      pending?.abandon();
      await stopped();
    }
  }

  #timeoutOf(request: TopologyRequest): ConclaveError {
    const { current, unreachable } = this.#store.placement;
    const isDrain = request.type === 'drain' || request.type === 'replace';
    const progress = isDrain ? drainWaitsFor(current, request.server, unreachable) : undefined;
    return timedOut(request.type, this.#timeoutMs, progress);
  }

  #warn(warnings: readonly string[]): void {
    for (const warning of warnings) {
      this.#store.replicas.warn('admin', warning);
      this.#onWarning?.(warning);
    }
  }

  /** Resolves when all groups know the addresses of this group's replicas. */
  async #announced(gid: GroupId): Promise<void> {
    if (gid === CONTROLLER_GROUP) return;
    const { progress } = this.#store;
    const { newest } = await progress.now(this.#timeoutMs);
    await progress.complete(newest, this.#timeoutMs);
  }
}

/** Separates a last argument such as `{ signal }` from the groups before it. */
function splitOptions<T>(args: readonly unknown[]): readonly [readonly T[], Abortable | undefined] {
  const last = args.at(-1);
  const isOptions = typeof last === 'object' && !Array.isArray(last) && !('gid' in Object(last));
  const groups = (isOptions ? args.slice(0, -1) : args).flat() as readonly T[];
  return [groups, isOptions ? (last as Abortable) : undefined];
}

function exists(gid: GroupId | undefined): ConclaveError {
  return new ConclaveError('GROUP_EXISTS', `group ${gid} already exists`);
}

function timedOut(what: string, timeoutMs: number | undefined, progress?: string): ConclaveError {
  const message = `${what} did not finish in ${timeoutMs} ms; the change may still happen`;
  return new ConclaveError('TIMEOUT', progress === undefined ? message : `${message}. ${progress}`);
}

/** The error code for a leader's refusal. Only `invalid` and `busy` guarantee no effect. */
function codeOf(refusal: Refusal): ErrorCode {
  if (refusal === 'invalid') return 'USAGE';
  return refusal === 'busy' ? 'BUSY' : 'TIMEOUT';
}

function checkedGroup(gid: GroupId): GroupId {
  if (isGroupId(gid)) return gid;
  throw usage(`a group id must be an integer from 1 to ${GROUP_ID_MAX}, not '${gid}'`);
}

function joiningOf(joining: Joining): JoiningGroup {
  const given = typeof joining === 'object' ? joining : { gid: joining };
  checkOptions('a group of join', given, { gid: 0, weight: 0, replicas: 0 });
  const { gid, weight = 1, replicas } = given;
  checkedGroup(gid);
  if (!isWeight(weight)) throw usage(`a weight must be an integer from 1 to ${WEIGHT_MAX}`);
  if (replicas === undefined) return { gid, weight };
  if (Number.isInteger(replicas) && replicas >= 1 && replicas <= MEMBERS_MAX) {
    return { gid, weight, replicas };
  }
  throw usage(`a group has 1 to ${MEMBERS_MAX} replicas, not ${replicas}`);
}
