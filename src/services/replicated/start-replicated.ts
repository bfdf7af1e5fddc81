/**
 * `startReplicated()`: a user's state machine, replicated on worker threads of one or several
 * servers.
 */

import { randomBytes } from 'node:crypto';
import { type ClusterVersionSource, hasClusterVersion8 } from '../../../actors/cluster-version.js';
import { hashModule } from '../../runtime/loader/module-hash.js';
import { encodeStructured, forCluster, NotCloneable } from '../../runtime/structured/structured.js';
import {
  type Abortable,
  abortableCall,
  abortableStart,
  signalOf,
} from '../../runtime/support/aborted.js';
import { ConclaveError, hasCode, messageOf } from '../../runtime/support/errors.js';
import {
  BOOLEAN,
  checkCallOptions,
  checkOptions,
  FUNCTION,
  type NamesOf,
} from '../../runtime/support/misspelt.js';
import { moduleUrl } from '../../runtime/support/user-module.js';
import { JOIN_OPTIONS, type JoinOptions } from '../../store/bootstrap/join-check.js';
import { type BaseClient, limitsOf, REQUEST_OPTIONS } from '../../store/clients/base-client.js';
import { timeWithDisk } from '../../store/clients/disk-time.js';
import type { CapacityMonitor } from '../../store/replicas/capacity.js';
import { defaultMaxBytes, machineBytes } from '../../store/replicas/memory-space.js';
import {
  type CapacityOptions,
  type Content,
  GROUP_OPTIONS,
  REPLICAS,
  type ReplicaGroupOptions,
} from '../../store/replicas/options.js';
import type { Replicas } from '../../store/replicas/replicas.js';
import { openStore, type Store } from '../../store/store.js';
import { StoreHandle } from '../../store/store-handle.js';
import type { AdminOptions, ShardAdmin } from '../../store/topology/shard-admin.js';
import { clusterNameOf, codeNameOf, codeTagOf, importsNameOf } from './code-name.js';
import { CodeRecord } from './code-record.js';
import { CopyThread } from './copy-thread.js';
import { SEED_BYTES } from './entry-values.js';
import { closeWithSnapshot, snapshotNow } from './last-snapshot.js';
import { assertUnchanged, type LoadedCode } from './load-machine.js';
import { FORCE_REMEDY, FORCED, resultOf } from './plain-machine.js';
import { SEEDED, SEEDED_8 } from './seeded-machine.js';
import { SnapshotChecker } from './snapshot-checker.js';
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
   * Names the behavior of the state machine. Only code with the same name may replay a log, and all
   * servers must have the same name. Default: a hash of the module and your imported files.
   */
  readonly codeVersion?: string;
}

const OPTIONS: NamesOf<ReplicatedOptions> = {
  ...GROUP_OPTIONS,
  ...JOIN_OPTIONS,
  stateMachine: 0,
  codeVersion: 0,
  maxMemory: 0,
  diskSpace: FUNCTION,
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

const TIMEOUT_MS = 30_000;

/**
 * Starts the replicas of your state machine. With `join`, this process is one of several servers,
 * and the call resolves once the cluster accepts operations. Rejects with `APP` if the module
 * exports no state machine, with `USAGE` if the other servers run other code or the log has
 * operations of other code to replay, and with the errors of `RaftCluster.start`.
 *
 * @example
 * const bank = await startReplicated({ stateMachine: './bank.js', dataDir: './bank-data' });
 * await bank.submit({ open: 'ann', amount: 100 });
 * await bank.close();
 */
export async function startReplicated(options: ReplicatedOptions): Promise<ReplicatedMachine> {
  checkOptions('startReplicated', options, OPTIONS);
  return abortableStart('startReplicated', signalOf(options), () => start(options));
}

async function start(options: ReplicatedOptions): Promise<ReplicatedMachine> {
  const { codeVersion, dataDir, maxMemory, maxRaftState, replicas = REPLICAS } = options;
  const hash = await hashModule(moduleUrl(options.stateMachine));
  const name = codeNameOf(hash, codeVersion);
  const stateMachine = { url: hash.url, hash: codeVersion === undefined ? hash : undefined };
  const record =
    dataDir === undefined ? undefined : await CodeRecord.open(dataDir, hash, codeVersion);
  // A state that is smaller than its share of the default limit is not worth measuring.
  const count = typeof replicas === 'number' ? replicas : REPLICAS;
  const shareBytes = defaultMaxBytes(machineBytes(), count) / count;
  const measureFromBytes = maxMemory === undefined ? shareBytes : 0;
  const content: Content = {
    ...REPLICA,
    input: { stateMachine, measureFromBytes } satisfies UserReplicaInput,
    code: clusterNameOf(name),
    importsHash: importsNameOf(name),
    isIndivisible: true,
    warnsAs: ACTOR,
    capacity: {
      remedy: FORCE_REMEDY,
      ...(maxRaftState === -1 && { compact: async () => {} }),
    },
  };
  let copy: CopyThread | undefined;
  const create = async (store: Store): Promise<ReplicatedMachine> => {
    // In a cluster, the replicas apply the operations of other servers before the start has ended.
    if (record?.hasUnnamedLog === false) record.write({ isSnapshotted: false });
    copy = new CopyThread(stateMachine);
    const checker = new SnapshotChecker(store.replicas, copy, ACTOR);
    const capacity = await store.started;
    if (record?.hasUnnamedLog) record.write({ isSnapshotted: false });
    await copy.loaded;
    const parts = { capacity, code: stateMachine, copy, checker, record };
    return new ReplicatedMachine(store, parts, options);
  };
  return openStore(content, options, create).catch(async (error: unknown) => {
    await copy?.close();
    throw error;
  });
}

/** @internal */
interface MachineParts {
  readonly capacity: CapacityMonitor;
  readonly code: LoadedCode;
  readonly copy: CopyThread;
  readonly checker: SnapshotChecker;
  /** Undefined without a `dataDir`. */
  readonly record: CodeRecord | undefined;
}

/**
 * A running replicated state machine, as returned by `startReplicated`. With a `dataDir`, `close()`
 * writes a snapshot first, so that the next start replays nothing. If `restore` does not reproduce
 * the state, the replicas keep the log instead, and emit the process warning `CONCLAVE_SNAPSHOT`.
 *
 * @example
 * await bank.submit({ open: 'ann', amount: 100 });
 * await bank.kill(bank.leader());
 * await bank.read(); // { ann: 100 }
 */
export class ReplicatedMachine extends StoreHandle {
  readonly #store: Store;
  readonly #replicas: Replicas;
  readonly #code: LoadedCode;
  /** The bytes that precede each operation; see `codeTagOf`. They are empty without `join`. */
  readonly #codeTag: Uint8Array;
  /** See `SeededMachine`. */
  readonly #seed = randomBytes(SEED_BYTES);
  readonly #cluster = { clusterVersion: () => this.#replicas.system.clusterVersion };
  readonly #checker: SnapshotChecker;
  readonly #client: BaseClient;
  readonly #capacity: CapacityMonitor;
  #hasSubmitted = false;

  /** @internal */
  constructor(store: Store, parts: MachineParts, { maxRaftState }: ReplicatedOptions) {
    super(store);
    const { record, checker, copy } = parts;
    const { replicas, code } = store.topology;
    this.#store = store;
    this.#replicas = replicas;
    this.#code = parts.code;
    this.#codeTag = code === undefined ? new Uint8Array(0) : codeTagOf(code);
    this.#checker = checker;
    this.#client = store.client().shard(0);
    this.#capacity = parts.capacity;
    const takeLastSnapshot = async (): Promise<void> => {
      if (record === undefined) return;
      // Operations with a tag may also have been submitted by other servers.
      const mayReplay = this.#hasSubmitted || !record.wasSnapshotted || code !== undefined;
      if (mayReplay && maxRaftState === -1) return;
      const { nodes } = this;
      await closeWithSnapshot({ store, nodes, record, checker, mayReplay, actor: ACTOR });
    };
    store.onClose({ afterHandOver: () => takeLastSnapshot().finally(() => copy.close()) });
  }

  /** The names of the replicas, on all servers. */
  override get nodes(): readonly string[] {
    return this.#store.topology.nodesOf(1);
  }

  /**
   * Applies an operation once on every replica, and resolves with its result. The order of
   * concurrent operations is not defined. The operation and its result are copied as by structured
   * cloning (`Map`, typed arrays, `Date`, cycles and so on), and may hold Temporal values.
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
    checkCallOptions('submit', options, { ...REQUEST_OPTIONS, force: BOOLEAN });
    const bytes = bytesOf(operation, 'operation', this.#cluster);
    const { force, ...limits } = typeof options === 'object' ? (options ?? {}) : {};
    if (force !== true) this.#capacity.assert();
    this.#hasSubmitted = true;
    const parts = [
      this.#codeTag,
      hasClusterVersion8(this.#cluster) ? SEEDED_8 : SEEDED,
      this.#seed,
    ];
    if (force === true) parts.push(FORCED);
    const command = Buffer.concat([...parts, bytes]);
    return (await this.#ask('submit', command, limits)) as Result;
  }

  /** Calls the state machine's `read`. The result is linearizable and needs no log entry. */
  async read<Answer = unknown, Question = unknown>(
    question?: Question,
    options: SubmitOptions = {},
  ): Promise<Answer> {
    const bytes = bytesOf(question, 'question', this.#cluster);
    return (await this.#ask('read', bytes, options)) as Answer;
  }

  /**
   * Has every running replica write a snapshot of all operations acknowledged so far. A restart
   * does not replay these, so an edit of the state machine cannot change their effects. Rejects
   * with `APP` if `restore` does not reproduce the state.
   *
   * @example
   * await bank.submit({ open: 'ann', amount: 100 });
   * await bank.snapshot();
   */
  snapshot(options?: Abortable): Promise<void> {
    return abortableCall('snapshot', options, () => {
      return this.#withCause(snapshotNow(this.#replicas, this.nodes, this.#checker));
    });
  }

  /**
   * Restarts a replica from its data on disk. Rejects with `USAGE` without a `dataDir`. If the
   * code was edited since the start, it rejects with `APP`, and a running replica keeps running.
   */
  override async restart(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    const checked = Promise.resolve(node).then(async (name) => {
      if (this.#replicas.layout.isHere(name)) await assertUnchanged(this.#code);
      return name;
    });
    // The call does not wait for the name if its options are invalid, or its signal is aborted.
    checked.catch(() => {});
    return super.restart(checked, options);
  }

  /** The name of the current leader. Rejects with `TIMEOUT` if there is none for 30 s. */
  leader(options?: Abortable): Promise<string> {
    return this.#store.leader(1, options);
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
    return this.#store.admin(options);
  }

  #ask(method: 'submit' | 'read', bytes: Uint8Array, options: SubmitOptions): Promise<unknown> {
    const timeoutMs = timeWithDisk(TIMEOUT_MS, this.#capacity.syncMicros);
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
}

/** Encodes a value. Throws `USAGE`, naming the part that cannot be encoded. */
function bytesOf(
  value: unknown,
  what: 'operation' | 'question',
  cluster: ClusterVersionSource,
): Uint8Array {
  try {
    return encodeStructured(value, forCluster({ isStrict: true }, cluster));
  } catch (cause) {
    if (!(cause instanceof NotCloneable)) throw cause;
    throw new ConclaveError('USAGE', `the ${what} is not serializable: ${cause.message}`, {
      cause,
    });
  }
}
