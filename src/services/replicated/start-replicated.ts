/**
 * `startReplicated()`: a user's state machine, replicated on worker threads of one or several
 * servers.
 */

import { encodeStructured, NotCloneable } from '../../runtime/structured/structured.js';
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
import { CodeRecord, codeTagOf, hashOf } from './code-record.js';
import { closeWithSnapshot, snapshotWholeLog } from './last-snapshot.js';
import { FORCE_REMEDY, FORCED, resultOf } from './plain-machine.js';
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

const REPLAY_WARNING =
  'the state machine has changed, and the last run did not close with a snapshot. Operations ' +
  'after the last snapshot are replayed with the new code, so acknowledged results may change ' +
  'and replicas may disagree. Check the state. Before an edit, close() with all replicas running.';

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
  checkOptions('startReplicated', options, OPTIONS);
  return abortableStart('startReplicated', signalOf(options), () => start(options));
}

async function start(options: ReplicatedOptions): Promise<ReplicatedMachine> {
  const { codeVersion, maxMemory, maxRaftState, replicas = REPLICAS } = options;
  const stateMachine = moduleUrl(options.stateMachine);
  const sha256 = codeVersion === undefined ? hashOf(stateMachine) : undefined;
  // A state that is smaller than its share of the default limit is not worth measuring.
  const count = typeof replicas === 'number' ? replicas : REPLICAS;
  const shareBytes = defaultMaxBytes(machineBytes(), count) / count;
  const measureFromBytes = maxMemory === undefined ? shareBytes : 0;
  const content: Content = {
    ...REPLICA,
    input: { stateMachine, measureFromBytes, sha256 } satisfies UserReplicaInput,
    code: sha256?.slice(0, 12) ?? (codeVersion as string),
    isIndivisible: true,
    warnsAs: ACTOR,
    capacity: {
      remedy: FORCE_REMEDY,
      ...(maxRaftState === -1 && { compact: async () => {} }),
    },
  };
  return openStore(content, options, async (store) => {
    return new ReplicatedMachine(store, await store.started, stateMachine, options);
  });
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
  /** The bytes that precede each operation; see `codeTagOf`. */
  readonly #codeTag: Uint8Array | undefined;
  readonly #client: BaseClient;
  readonly #capacity: CapacityMonitor;
  #hasSubmitted = false;

  /** @internal */
  constructor(store: Store, capacity: CapacityMonitor, module: string, options: ReplicatedOptions) {
    super(store);
    const { dataDir, maxRaftState } = options;
    const { replicas, code } = store.topology;
    this.#store = store;
    this.#replicas = replicas;
    this.#codeTag = code === undefined ? undefined : codeTagOf(code);
    this.#client = store.client().shard(0);
    this.#capacity = capacity;
    if (dataDir === undefined) return;
    const record = new CodeRecord(dataDir, module);
    if (record.replaysWithOtherCode) {
      const message = `${dataDir}: ${REPLAY_WARNING}`;
      // The user's data is at stake, so this warning does not depend on a listener.
      process.emitWarning(message, { type: 'ConclaveWarning', code: 'CONCLAVE_REPLAY' });
      replicas.warn(ACTOR, message);
    }
    const afterHandOver = () => {
      // Operations with a tag may also have been submitted by other servers.
      const mayReplay = this.#hasSubmitted || !record.wasSnapshotted || code !== undefined;
      if (mayReplay && maxRaftState === -1) return undefined;
      return closeWithSnapshot({ store, nodes: this.nodes, record, mayReplay, actor: ACTOR });
    };
    store.onClose({ afterHandOver });
  }

  /** The names of the replicas, on all servers. */
  override get nodes(): readonly string[] {
    return this.#store.topology.nodesOf(1);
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
    checkCallOptions('submit', options, { ...REQUEST_OPTIONS, force: BOOLEAN });
    const bytes = bytesOf(operation, 'operation');
    const { force, ...limits } = typeof options === 'object' ? (options ?? {}) : {};
    if (force !== true) this.#capacity.assert();
    this.#hasSubmitted = true;
    const marked = force === true ? Buffer.concat([FORCED, bytes]) : bytes;
    const command = this.#codeTag === undefined ? marked : Buffer.concat([this.#codeTag, marked]);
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
    return abortableCall('snapshot', options, () => {
      return this.#withCause(snapshotWholeLog(this.#replicas, this.nodes));
    });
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
