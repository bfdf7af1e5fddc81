/**
 * `startReplicated()`: a user's state machine, replicated on worker threads of one or several
 * servers.
 */

import { once } from 'node:events';
import type { Network } from '../../runtime/router/network.js';
import {
  type Abortable,
  abortable,
  abortableCall,
  abortableStart,
  signalOf,
} from '../../runtime/support/aborted.js';
import { ConclaveError, hasCode, messageOf, usage } from '../../runtime/support/errors.js';
import {
  type NamesOf,
  refuseMisspelt,
  warnOfUnknownOptions,
} from '../../runtime/support/misspelt.js';
import { clearTimeout, setTimeout, sleep } from '../../runtime/support/timers.js';
import { moduleUrl } from '../../runtime/support/user-module.js';
import type { BackupInfo } from '../../store/backup/backup-file.js';
import type { BackupDestination } from '../../store/backup/save-backup.js';
import { backUp, subjectOf } from '../../store/backup/take-backup.js';
import { JOIN_OPTIONS, type JoinOptions } from '../../store/bootstrap/join-check.js';
import { joinCluster } from '../../store/bootstrap/join-cluster.js';
import { type Asker, limitsOf } from '../../store/clients/asker.js';
import { timeWithDisk } from '../../store/clients/disk-time.js';
import type { CapacityMonitor } from '../../store/replicas/capacity.js';
import { defaultMaxBytes, machineBytes } from '../../store/replicas/memory-space.js';
import {
  type CapacityOptions,
  GROUP_OPTIONS,
  REPLICAS,
  type ReplicaGroupOptions,
} from '../../store/replicas/options.js';
import type { Replicas } from '../../store/replicas/replicas.js';
import { isMemoryShort, type MemorySpace } from '../../store/replicas/shortage.js';
import { SELF_CHECK } from '../../store/replicas/thread/replica-node.js';
import { groupClient, startGroup } from '../../store/topology/replica-group.js';
import type { AdminOptions, ShardAdmin } from '../../store/topology/shard-admin.js';
import { ShardedSystem } from '../../store/topology/sharded-system.js';
import { CodeRecord, codeTagOf, hashOf } from './code-record.js';
import { resultOf } from './plain-machine.js';
import { CHECK_SNAPSHOT } from './snapshot-check.js';
import { encodeStructured, NotCloneable } from './structured.js';
import type { UserReplicaInput } from './user-replica.js';

const ACTOR = 'replicated';
const REPLICA = { module: new URL('./user-replica.js', import.meta.url), name: 'state machine' };

/** The options of `startReplicated`. */
export interface ReplicatedOptions extends ReplicaGroupOptions, CapacityOptions, JoinOptions {
  /**
   * The path or URL of a module whose default export creates the state machine
   * (`UserStateMachine`).
   */
  readonly stateMachine: URL | string;
  /**
   * With `join`, names the behavior of the state machine. All servers must have the same value.
   * Default: a hash of the module's file.
   */
  readonly codeVersion?: string;
}

const OPTIONS: NamesOf<ReplicatedOptions> = {
  ...GROUP_OPTIONS,
  ...JOIN_OPTIONS,
  stateMachine: 0,
  codeVersion: 0,
  maxMemory: 0,
  diskSpace: 0,
};

/**
 * The admin commands of a state machine on several servers. Its replicas are group 1.
 *
 * @example
 * await bank.admin().addReplica(1);
 */
export type ReplicatedAdmin = Omit<ShardAdmin, 'join' | 'leave' | 'move'>;

/** The options that `submit` and `read` have in common. */
export interface SubmitOptions extends Abortable {
  /** Rejects with `TIMEOUT` after this long; default 30,000, or more where disks are slow. */
  readonly timeoutMs?: number;
}

/**
 * The options of `submit`.
 *
 * @example
 * await bank.submit({ close: 'ann' }, { force: true });
 */
export interface OperationOptions extends SubmitOptions {
  /** Submits the operation even if memory or disk space is low. Use it to free space. */
  readonly force?: boolean;
}

/** How long a closing server waits for its replicas to learn of the last committed operation. */
const CATCH_UP_MS = 2_000;
const POLL_MS = 10;
const TIMEOUT_MS = 30_000;
/** `close()` waits this long for the snapshots, or longer where disks are slow. */
const LAST_SNAPSHOT_MS = 10_000;

const REPLAY_WARNING =
  'the state machine has changed, and the last run did not close with a snapshot. Operations ' +
  'after the last snapshot are replayed with the new code, so acknowledged results may change ' +
  'and replicas may disagree. Check the state. Before an edit, close() with all replicas running.';

const SNAPSHOT_ADVICE =
  'Make snapshot() return the whole state as data, and make restore() rebuild the state from it, ' +
  'including class instances';

/**
 * Starts the replicas of your state machine. With `join`, this process is one of several servers,
 * and the call resolves once the cluster accepts operations. Rejects with `APP` if the module
 * exports no state machine, with `USAGE` if the other servers run other code, and with the errors
 * of `RaftCluster.start`.
 *
 * @example
 * const bank = await startReplicated({ stateMachine: './bank.js', dataDir: './bank-data' });
 * await bank.submit({ open: 'ann', amount: 100 });
 * await bank.close();
 */
export async function startReplicated(options: ReplicatedOptions): Promise<ReplicatedMachine> {
  refuseMisspelt('startReplicated', options, OPTIONS);
  return abortableStart('startReplicated', signalOf(options), () => start(options));
}

async function start(options: ReplicatedOptions): Promise<ReplicatedMachine> {
  const module = moduleUrl(options.stateMachine);
  const running = await (options.join === undefined ? startAlone : startMember)(module, options);
  try {
    return new ReplicatedMachine(running, module, options);
  } catch (error) {
    await (running.cluster ?? running.replicas).close();
    throw error;
  }
}

/** The replicas behind a `ReplicatedMachine`. */
interface Running {
  readonly replicas: Replicas;
  /** Undefined in a single process. */
  readonly cluster?: ShardedSystem;
  /** The bytes that precede each operation in a cluster; see `codeTagOf`. */
  readonly codeTag?: Uint8Array;
}

async function startAlone(stateMachine: string, options: ReplicatedOptions): Promise<Running> {
  const { name, ...rest } = options;
  // Earlier releases ignored `name`, and a program may pass it for a purpose of its own.
  warnOfUnknownOptions('startReplicated without join', { name } as object, GROUP_OPTIONS);
  if (options.codeVersion !== undefined) {
    throw usage('codeVersion compares the code of several servers: add join, or leave it out');
  }
  // Without `join`, this only refuses the other cluster options and a member's data directory.
  await joinCluster({ ...rest, replicas: undefined });
  const measureFromBytes = options.maxMemory === undefined ? undefined : 0;
  const input: UserReplicaInput = { stateMachine, measureFromBytes };
  return { replicas: await startGroup({ ...REPLICA, input }, options) };
}

async function startMember(stateMachine: string, options: ReplicatedOptions): Promise<Running> {
  const { replicas, codeVersion, ...rest } = options;
  if (replicas !== undefined && typeof replicas !== 'number') {
    throw usage('with join, replicas must be a number: the cluster chooses their names');
  }
  if (
    codeVersion !== undefined &&
    !(typeof codeVersion === 'string' && /^[\w.+-]{1,64}$/.test(codeVersion))
  ) {
    throw usage(`codeVersion must be a short string such as 'v2' or '1.4.0', not '${codeVersion}'`);
  }
  const sharding = ['groups', 'shards', 'balanceMs', 'mover'].find((it) => it in options);
  if (sharding !== undefined) {
    throw usage(`a state machine has one group and no shards: leave '${sharding}' out`);
  }
  const sha256 = codeVersion === undefined ? hashOf(stateMachine) : undefined;
  const code = codeVersion ?? (sha256 as string).slice(0, 12);
  // A state that is smaller than its share of the default limit is not worth measuring.
  const count = replicas ?? REPLICAS;
  const measureFromBytes =
    options.maxMemory === undefined ? defaultMaxBytes(machineBytes(), count) / count : 0;
  const input: UserReplicaInput = { stateMachine, measureFromBytes, code, sha256 };
  const content = { ...REPLICA, input, code, isIndivisible: true };
  const given = { ...rest, ...(replicas !== undefined && { replicas }), shards: 1, content };
  const cluster = await ShardedSystem.start({ ...given, member: await joinCluster(given) });
  cluster.fleet?.shareReplicas();
  return { replicas: cluster.replicas, cluster, codeTag: codeTagOf(code) };
}

/**
 * The warning about heap usage when there is no memory limit, and so no operation is refused.
 */
function heapAdviceOn(space: MemorySpace): string {
  const [used, max] = [space.heapBytes, 2 * space.heapMaxBytes].map((it) =>
    Math.ceil(it / 2 ** 20),
  );
  const heap = `${used} of ${max} MiB of a replica's heap are in use`;
  if (!isMemoryShort(space)) return `${heap}: there is enough memory again`;
  return `${heap}; it crashes at the limit: store less, or raise Node's --max-old-space-size`;
}

/**
 * A running replicated state machine, as returned by `startReplicated`.
 *
 * @example
 * await bank.submit({ open: 'ann', amount: 100 });
 * await bank.kill(bank.leader());
 * await bank.read(); // { ann: 100 }
 */
export class ReplicatedMachine {
  readonly #replicas: Replicas;
  readonly #cluster: ShardedSystem | undefined;
  readonly #codeTag: Uint8Array | undefined;
  readonly #client: Asker;
  readonly #endpoint: { close(): void };
  readonly #capacity: CapacityMonitor;
  /** Undefined: the logs are in memory. */
  readonly #code: CodeRecord | undefined;
  readonly #takesSnapshots: boolean;
  /**
   * True if a restart might replay operations. Either the last run left operations that no snapshot
   * covers, or this run has submitted new ones.
   */
  #needsSnapshot: boolean;
  #closing: Promise<void> | undefined;

  constructor({ replicas, cluster, codeTag }: Running, module: string, options: ReplicatedOptions) {
    const { dataDir, maxRaftState, maxMemory, diskSpace } = options;
    this.#replicas = replicas;
    this.#cluster = cluster;
    this.#codeTag = codeTag;
    this.#code = dataDir === undefined ? undefined : new CodeRecord(dataDir, module);
    if (this.#code?.replaysWithOtherCode) {
      const message = `${dataDir}: ${REPLAY_WARNING}`;
      // The user's data is at stake, so this warning does not depend on a listener.
      process.emitWarning(message, { type: 'ConclaveWarning', code: 'CONCLAVE_REPLAY' });
      replicas.warn(ACTOR, message);
    }
    // In a cluster, other servers submit operations too.
    this.#needsSnapshot = cluster !== undefined || this.#code?.wasSnapshotted !== true;
    this.#takesSnapshots = maxRaftState !== -1;
    if (cluster === undefined) {
      const client = groupClient(replicas);
      [this.#endpoint, this.#client] = [client, client];
    } else {
      const client = cluster.client();
      [this.#endpoint, this.#client] = [client, client.shard(0)];
    }
    const limitsMemory = (cluster ?? maxMemory) !== undefined;
    this.#capacity = replicas.monitor(ACTOR, {
      ...(!limitsMemory && { memoryWarning: heapAdviceOn }),
      remedy: 'remove data with submit(operation, { force: true })',
      ...(cluster === undefined && { readDisk: diskSpace }),
      ...(!this.#takesSnapshots && { compact: async () => {} }),
    });
    replicas.onMissing = () => this.close();
    void cluster?.removed.then(() => this.close()).catch(() => {});
  }

  /** The names of the replicas, on all servers. */
  get nodes(): readonly string[] {
    return this.#replicas.layout.groups.flatMap(({ nodes }) => nodes);
  }

  /** The network between the replicas and the client, for fault injection and counters. */
  get network(): Network {
    return this.#replicas.system.network;
  }

  /**
   * Applies an operation once on every replica, and resolves with its result. The order of
   * concurrent operations is not defined. The operation and its result are copied as by structured
   * cloning (`Map`, typed arrays, `Date`, cycles and so on).
   *
   * Rejects with `USAGE` if the operation cannot be copied, for example because it contains a
   * function, and with `APP` if the state machine throws or, in a cluster, returns over 32 MiB.
   * After `TIMEOUT` or `INTERRUPTED` the operation may have been applied. Rejects with
   * `MEMORY_FULL` or `DISK_FULL` at a limit, unless `force` is set.
   */
  async submit<Result = unknown, Operation = unknown>(
    operation: Operation,
    options: OperationOptions = {},
  ): Promise<Result> {
    const bytes = bytesOf(operation, 'operation');
    const { force, ...limits } = typeof options === 'object' ? (options ?? {}) : {};
    if (force !== true) this.#capacity.assert();
    this.#needsSnapshot = true;
    const command = this.#codeTag === undefined ? bytes : Buffer.concat([this.#codeTag, bytes]);
    return (await this.#ask('submit', command, limits)) as Result;
  }

  /** Calls the state machine's `read`. The result is linearizable and needs no log entry. */
  async read<Answer = unknown, Question = unknown>(
    question?: Question,
    options: SubmitOptions = {},
  ): Promise<Answer> {
    const bytes = bytesOf(question, 'question');
    return (await this.#ask('read', bytes, options)) as Answer;
  }

  /**
   * Has every running replica write a snapshot of all operations acknowledged so far. A restart
   * does not replay these, so an edit of the state machine cannot change their effects.
   *
   * @example
   * await bank.submit({ open: 'ann', amount: 100 });
   * await bank.snapshot();
   */
  snapshot(options?: Abortable): Promise<void> {
    return abortableCall('snapshot', options, () => this.#withCause(this.#snapshotWholeLog()));
  }

  /**
   * Writes a backup of the state to a file or a stream; see `KvStore.backup`.
   *
   * @example
   * await bank.backup('bank.backup');
   */
  backup(destination: BackupDestination, options?: Abortable): Promise<BackupInfo> {
    return backUp(subjectOf(this.#replicas, this.#cluster), destination, options);
  }

  /** The name of the current leader. Rejects with `TIMEOUT` if there is none for 30 s. */
  leader(options?: Abortable): Promise<string> {
    return abortableCall('leader', options, () => this.#replicas.leader(this.nodes));
  }

  /**
   * Returns the API that changes servers and replicas while the state machine is serving. Throws
   * `USAGE` without `join`.
   *
   * @example
   * await bank.admin().drain('b');
   * await bank.admin().remove('b');
   */
  admin(options: AdminOptions = {}): ReplicatedAdmin {
    warnOfUnknownOptions('admin', options, {
      timeoutMs: 0,
      signal: 0,
      idempotent: 0,
      onWarning: 0,
    });
    if (this.#cluster !== undefined) return this.#cluster.adminWith(options);
    throw usage('admin() needs a cluster: start the state machine with the join option');
  }

  /** Terminates a replica's thread at once. Accepts a promise, as in `kill(leader())`. */
  kill(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return this.#replicas.kill(node, options);
  }

  /** Restarts a replica from its data on disk. Requires `dataDir`. */
  restart(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return this.#replicas.restart(node, options);
  }

  /**
   * Stops cleanly, and pending calls reject with `CLOSED`. With a `dataDir` the replicas write a
   * snapshot first, so that the next start replays nothing. If `restore` does not reproduce the
   * state, they keep the log instead, and the process warning `CONCLAVE_SNAPSHOT` is emitted. In a
   * cluster, only this server stops.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const [code, cluster] = [this.#code, this.#cluster];
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), this.#timeoutMs(LAST_SNAPSHOT_MS));
    this.#replicas.beginClose();
    this.#endpoint.close();
    try {
      await cluster?.fleet?.handOver();
      if (code === undefined || (this.#needsSnapshot && !this.#takesSnapshots)) return;
      const snapshot = () => (cluster ? this.#snapshotHere() : this.#snapshotAll(code));
      if (this.#needsSnapshot) await abortable('it', timeout.signal, snapshot);
      code.write(true);
    } catch (error) {
      const why = timeout.signal.aborted
        ? 'it took too long'
        : messageOf(this.#replicas.crash ?? error);
      const [what, next] = ['close() took no complete snapshot', 'The next start replays the log.'];
      // The reason may quote the state or an exception of the user's code, so the log omits it.
      const logged = { message: `${what}; onEvent has the reason. ${next}` };
      this.#replicas.warn(ACTOR, `${what}: ${why}. ${next}`, 'warn', logged);
    } finally {
      clearTimeout(timer);
      await (cluster ?? this.#replicas).close();
    }
  }

  /** Snapshots this server's replicas. That needs no leader, because the last server has none. */
  async #snapshotHere(): Promise<void> {
    const replicas = this.#replicas;
    const { answers } = await replicas.survey(this.nodes);
    const upTo = Math.max(0, ...[...answers.values()].map(({ commitIndex }) => commitIndex));
    for (const node of this.nodes.filter(replicas.layout.isHere)) {
      if (replicas.isDead(node)) throw new Error(`replicas are not running (${node})`);
      for (let ms = 0; (await replicas.status(node)).commitIndex < upTo; ms += POLL_MS) {
        if (ms > CATCH_UP_MS) throw new Error(`'${node}' is behind the other replicas`);
        await sleep(POLL_MS);
      }
      assertSnapshotWorks((await once(replicas.post(node, SELF_CHECK), 'message'))[0]);
      await replicas.snapshot([node]);
    }
  }

  /**
   * Snapshots all replicas. Dead and disconnected replicas are restarted or reconnected first,
   * because a replica without the snapshot would replay its log at the next start.
   */
  async #snapshotAll(code: CodeRecord): Promise<void> {
    const group = this.#replicas;
    const deadNodes = () => this.nodes.filter(group.isDead);
    group.system.network.heal();
    for (const name of group.system.network.names) group.system.network.connect(name);
    // A restart imports the module again, and would replay the log with the edited code.
    if (code.isCodeUnchanged) await Promise.allSettled(deadNodes().map((it) => group.restart(it)));
    const dead = deadNodes();
    if (2 * dead.length < group.layout.nodes.length) {
      await this.#checkSnapshot();
      await this.#snapshotWholeLog();
    }
    const missing = new Set([...dead, ...deadNodes()]);
    if (missing.size > 0) throw new Error(`replicas are not running (${[...missing].join(', ')})`);
  }

  /** Snapshots up to the leader's last entry, to cover every acknowledged operation. */
  async #snapshotWholeLog(): Promise<void> {
    const { lastIndex } = await this.#replicas.status(await this.leader());
    // Only its own server knows whether a replica was killed, so ask the replicas of a cluster.
    const survey = this.#cluster && (await this.#replicas.survey(this.nodes));
    const nodes = survey === undefined ? this.nodes : [...survey.answers.keys()];
    await this.#replicas.snapshot(nodes, lastIndex);
  }

  /** Throws if a snapshot would lose state that the log still has. */
  async #checkSnapshot(): Promise<void> {
    const timeoutMs = this.#timeoutMs(LAST_SNAPSHOT_MS);
    const limits = limitsOf('read', {}, timeoutMs);
    const client = groupClient(this.#replicas);
    const problem = await client
      .result('read', CHECK_SNAPSHOT, resultOf, ...limits)
      .finally(() => client.close());
    assertSnapshotWorks(problem);
  }

  #timeoutMs(usualMs: number): number {
    return timeWithDisk(usualMs, this.#capacity.syncMicros);
  }

  #ask(method: 'submit' | 'read', bytes: Uint8Array, options: SubmitOptions): Promise<unknown> {
    const timeoutMs = this.#timeoutMs(TIMEOUT_MS);
    const limits = limitsOf(method, options, timeoutMs);
    const kind = method === 'submit' ? 'once' : 'read';
    return this.#withCause(this.#client.result(kind, bytes, resultOf, ...limits));
  }

  /**
   * If the request times out while a crashed replica is down, sets that replica's error as the
   * `cause` of the timeout.
   */
  #withCause<T>(pending: Promise<T>): Promise<T> {
    return pending.catch((error: unknown) => {
      const cause = this.#replicas.crash;
      if (cause === undefined || !hasCode(error, 'TIMEOUT')) throw error;
      const message = `${messageOf(error)}; a replica crashed: ${cause.message}`;
      throw new ConclaveError('TIMEOUT', message, { cause });
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Warns and throws if the check of a replica's snapshot has found a problem. */
function assertSnapshotWorks(problem: unknown): void {
  if (problem === null) return;
  const why = `${String(problem)}. ${SNAPSHOT_ADVICE}`;
  const message = `close() kept the log instead of writing a snapshot: ${why}.`;
  process.emitWarning(message, { type: 'ConclaveWarning', code: 'CONCLAVE_SNAPSHOT' });
  throw new Error(why);
}

/** Encodes a value. Throws `USAGE`, naming the part that cannot be encoded. */
function bytesOf(value: unknown, what: 'operation' | 'question'): Uint8Array {
  try {
    return encodeStructured(value, { isStrict: true });
  } catch (cause) {
    if (!(cause instanceof NotCloneable)) throw cause;
    throw new ConclaveError('USAGE', `the ${what} is not serializable: ${cause.message}`, {
      cause,
    });
  }
}
