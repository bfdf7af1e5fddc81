/** `startReplicated()`: a user's state machine, replicated on worker threads. */

import type { CapacityMonitor } from '../replicas/capacity.js';
import { GROUP_OPTIONS, type ReplicaGroupOptions } from '../replicas/options.js';
import type { Replicas } from '../replicas/replicas.js';
import { isMemoryShort, type MemorySpace } from '../replicas/shortage.js';
import type { Network } from '../router/network.js';
import {
  type Abortable,
  abortable,
  abortableCall,
  abortableStart,
  signalOf,
} from '../support/aborted.js';
import { ConclaveError, hasCode, messageOf } from '../support/errors.js';
import { refuseMisspelt } from '../support/misspelt.js';
import { clearTimeout, setTimeout } from '../support/timers.js';
import { moduleUrl } from '../support/user-module.js';
import { limitsOf } from './asker.js';
import { CodeRecord } from './code-record.js';
import { timeWithDisk } from './disk-time.js';
import { resultOf } from './plain-machine.js';
import { groupClient, startGroup } from './replica-group.js';
import type { RsmEndpoint } from './rsm-endpoint.js';
import { CHECK_SNAPSHOT } from './snapshot-check.js';
import { encodeStructured, NotCloneable } from './structured.js';

const REPLICA = { module: new URL('./user-replica.js', import.meta.url), name: 'state machine' };

/** The options of `startReplicated`. */
export interface ReplicatedOptions extends ReplicaGroupOptions {
  /**
   * The path or URL of a module whose default export creates the state machine
   * (`UserStateMachine`).
   */
  readonly stateMachine: URL | string;
}

/** The options of `submit` and `read`. */
export interface SubmitOptions extends Abortable {
  /** Rejects with `TIMEOUT` after this long; default 30,000, or more where disks are slow. */
  readonly timeoutMs?: number;
}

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

/** The dependencies of a `ReplicatedMachine` other than its replicas. */
interface Companions {
  readonly watch: CapacityMonitor;
  /** Undefined: the logs are in memory. */
  readonly code: CodeRecord | undefined;
  readonly isSnapshottedOnClose: boolean;
  readonly warn: (message: string) => void;
}

/**
 * Starts the replicas of your state machine. Rejects with `APP` if the module exports no state
 * machine, and with the errors of `RaftCluster.start`. `onEvent` receives a warning when a
 * replica's heap is half full.
 *
 * @example
 * const bank = await startReplicated({ stateMachine: './bank.js', dataDir: './bank-data' });
 * await bank.submit({ open: 'ann', amount: 100 });
 * await bank.close();
 */
export async function startReplicated(options: ReplicatedOptions): Promise<ReplicatedMachine> {
  refuseMisspelt('startReplicated', options, { ...GROUP_OPTIONS, stateMachine: 0 });
  return abortableStart('startReplicated', signalOf(options), () => start(options));
}

async function start({ stateMachine, ...options }: ReplicatedOptions): Promise<ReplicatedMachine> {
  const { dataDir, maxRaftState } = options;
  const module = moduleUrl(stateMachine);
  const group = await startGroup({ ...REPLICA, input: { stateMachine: module } }, options);
  const report = (message: string): void => group.warn('replicated', message);
  let code: CodeRecord | undefined;
  try {
    code = dataDir === undefined ? undefined : new CodeRecord(dataDir, module);
    if (code?.replaysWithOtherCode) {
      const message = `${dataDir}: ${REPLAY_WARNING}`;
      // The user's data is at stake, so this warning does not depend on a listener.
      process.emitWarning(message, { type: 'ConclaveWarning', code: 'CONCLAVE_REPLAY' });
      report(message);
    }
  } catch (error) {
    await group.close();
    throw error;
  }
  const watch = group.monitor('replicated', { memoryAdvice: heapAdviceOn, readDisk: undefined });
  const isSnapshottedOnClose = maxRaftState !== -1;
  return new ReplicatedMachine(group, { watch, code, isSnapshottedOnClose, warn: report });
}

/**
 * Returns a warning about heap usage. No operation is refused, because Conclave cannot know which
 * operations add data.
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
  readonly #group: Replicas;
  readonly #client: RsmEndpoint;
  readonly #companions: Companions;
  /**
   * True if a restart might replay operations. Either the last run left operations that no snapshot
   * covers, or this run has submitted new ones.
   */
  #needsSnapshot: boolean;
  #closing: Promise<void> | undefined;

  constructor(group: Replicas, companions: Companions) {
    this.#group = group;
    this.#companions = companions;
    this.#needsSnapshot = companions.code?.wasSnapshotted !== true;
    this.#client = groupClient(group);
  }

  /** The names of the replicas. */
  get nodes(): readonly string[] {
    return this.#group.layout.nodes;
  }

  /** The network between the replicas and the client, for fault injection and counters. */
  get network(): Network {
    return this.#group.system.network;
  }

  /**
   * Applies an operation once on every replica, and resolves with its result. The order of
   * concurrent operations is not defined. The operation and its result are copied as by structured
   * cloning (`Map`, typed arrays, `Date`, cycles and so on).
   *
   * Rejects with `USAGE` if the operation cannot be copied, for example because it contains a
   * function, and with `APP` if the state machine throws. After `TIMEOUT` or `INTERRUPTED` the
   * operation may have been applied.
   */
  async submit<Result = unknown, Operation = unknown>(
    operation: Operation,
    options: SubmitOptions = {},
  ): Promise<Result> {
    const bytes = bytesOf(operation, 'operation');
    this.#needsSnapshot = true;
    return (await this.#ask('submit', bytes, options)) as Result;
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

  /** The name of the current leader. Rejects with `TIMEOUT` if there is none for 30 s. */
  leader(options?: Abortable): Promise<string> {
    return abortableCall('leader', options, () => this.#group.leader());
  }

  /** Terminates a replica's thread at once. Accepts a promise, as in `kill(leader())`. */
  kill(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return this.#group.kill(node, options);
  }

  /** Restarts a replica from its data on disk. Requires `dataDir`. */
  restart(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return this.#group.restart(node, options);
  }

  /**
   * Stops cleanly, and pending calls reject with `CLOSED`. With a `dataDir` the replicas write a
   * snapshot first, so that the next start replays nothing. If `restore` does not reproduce the
   * state, they keep the log instead, and the process warning `CONCLAVE_SNAPSHOT` is emitted.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const { watch, code, isSnapshottedOnClose, warn } = this.#companions;
    const timeout = new AbortController();
    const timer = setTimeout(
      () => timeout.abort(),
      timeWithDisk(LAST_SNAPSHOT_MS, watch.syncMicros),
    );
    watch.close();
    this.#client.close();
    try {
      if (code === undefined || (this.#needsSnapshot && !isSnapshottedOnClose)) return;
      if (this.#needsSnapshot) await abortable('it', timeout.signal, () => this.#snapshotAll(code));
      code.write(true);
    } catch (error) {
      const why = timeout.signal.aborted
        ? 'it took too long'
        : messageOf(this.#group.crash ?? error);
      warn(`close() took no complete snapshot: ${why}. The next start replays the log.`);
    } finally {
      clearTimeout(timer);
      await this.#group.close();
    }
  }

  /**
   * Snapshots all replicas. Dead and disconnected replicas are restarted or reconnected first,
   * because a replica without the snapshot would replay its log at the next start.
   */
  async #snapshotAll(code: CodeRecord): Promise<void> {
    const group = this.#group;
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
    const { lastIndex } = await this.#group.status(await this.#group.leader());
    await this.#group.snapshot(this.nodes, lastIndex);
  }

  /** Throws if a snapshot would lose state that the log still has. */
  async #checkSnapshot(): Promise<void> {
    const timeoutMs = timeWithDisk(LAST_SNAPSHOT_MS, this.#companions.watch.syncMicros);
    const limits = limitsOf('read', {}, timeoutMs);
    const client = groupClient(this.#group);
    const problem = await client
      .result('read', CHECK_SNAPSHOT, resultOf, ...limits)
      .finally(() => client.close());
    if (problem === null) return;
    const why = `${String(problem)}. ${SNAPSHOT_ADVICE}`;
    const message = `close() kept the log instead of writing a snapshot: ${why}.`;
    process.emitWarning(message, { type: 'ConclaveWarning', code: 'CONCLAVE_SNAPSHOT' });
    throw new Error(why);
  }

  #ask(method: 'submit' | 'read', bytes: Uint8Array, options: SubmitOptions): Promise<unknown> {
    const timeoutMs = timeWithDisk(TIMEOUT_MS, this.#companions.watch.syncMicros);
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
      const cause = this.#group.crash;
      if (cause === undefined || !hasCode(error, 'TIMEOUT')) throw error;
      const message = `${messageOf(error)}; a replica crashed: ${cause.message}`;
      throw new ConclaveError('TIMEOUT', message, { cause });
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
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
