/**
 * A Raft cluster with one worker thread per node. The `RaftCluster` object lives in the caller's
 * thread. Its requests bypass the network between the nodes, so injected faults never drop them.
 */

import { resolve as resolvePath } from 'node:path';
import type { MessageKind } from '../../../actors/message-kinds.js';
import type { Envelope } from '../../../actors/ports.js';
import {
  type AdminRequest,
  decodeAdminResult,
  decodeProposeResult,
  decodeReadResult,
  decodeStatus,
  encodeAdminRequest,
  type ProposeResult,
  type Status,
} from '../../../actors/raft/clients.js';
import type { Membership } from '../../../machines/raft/configuration.js';
import { votersOf } from '../../../machines/raft/configuration.js';
import type { AdminOutcome } from '../../../machines/raft/effects.js';
import type { ThreadStats } from '../../runtime/host/control-protocol.js';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import type { Network } from '../../runtime/router/network.js';
import { actorPath } from '../../runtime/storage/directory/data-directory.js';
import { checkReplica, withAdvice } from '../../runtime/storage/directory/replica-check.js';
import { retireCorruptReplica } from '../../runtime/storage/directory/retired-files.js';
import { allowNewLogs, hasLogIdentity } from '../../runtime/storage/disk/disk-log-identity.js';
import {
  type Abortable,
  abortable,
  abortableCall,
  abortableOn,
  abortableStart,
  signalOf,
} from '../../runtime/support/aborted.js';
import { Deadline } from '../../runtime/support/deadline.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import { checkCallOptions, checkOptions, TIMEOUT } from '../../runtime/support/misspelt.js';
import { queueMicrotask, unixMs } from '../../runtime/support/timers.js';
import { NETWORK_OPTIONS } from '../../runtime/system/system-names.js';
import { retryAdminRequest } from '../../store/replicas/admin-retry.js';
import { checkStorage, nodeNames } from '../../store/replicas/options.js';
import { Replicas, withCodeOfCause } from '../../store/replicas/replicas.js';
import { SingleGroupLayout } from '../../store/topology/group-layout.js';
import type { ApplyStream } from './apply-stream.js';
import {
  CLUSTER_OPTIONS,
  type NodeName,
  type NodeRef,
  type RaftClusterOptions,
  resolveService,
} from './cluster-options.js';
import { LeaderWatch } from './leader-watch.js';
import { NodeLink } from './node-link.js';
import { Settlements } from './settlements.js';

/** A command to replicate. A string is encoded as UTF-8. */
export type Command = Uint8Array | string;

/** The timeout and abort signal of a call. */
export interface Waiting extends Abortable {
  /** The call rejects with `TIMEOUT` after this long; default: the cluster's `timeoutMs`. */
  readonly timeoutMs?: number;
}

/**
 * The log position that a leader assigned to a command. The command is either applied at this
 * position or not applied at all.
 */
export interface Placed {
  readonly node: NodeName;
  readonly index: number;
  readonly term: number;
}

const NODE = new URL('./raft-node.js', import.meta.url);
const PLAIN_NODE = new URL('./plain-node.js', import.meta.url);
const TIMEOUT_MS = 10_000;
/** The minimum default timeout of a membership change, which waits for learners to catch up. */
const CHANGE_TIMEOUT_MS = 30_000;
/** The retry delay after a reply from a busy leader, or from a follower that knows no leader. */
const AGAIN_MS = 5;
const NO_BYTES = new Uint8Array();

/**
 * Runs a Raft cluster on worker threads, with methods to submit commands and inject faults.
 *
 * @example
 * const raft = await RaftCluster.start({ nodes: 3, memory: true });
 * const { index } = await raft.submit('hello');
 * console.log(`committed at index ${index}`);
 * await raft.close();
 */
export class RaftCluster {
  readonly #replicas: Replicas<SingleGroupLayout>;
  readonly #given: RaftClusterOptions;
  readonly #links = new Map<NodeName, NodeLink>();
  readonly #watch = new LeaderWatch(() => this.#links.values());
  readonly #settlements = new Settlements(() =>
    [...this.#links.values()].filter((it) => it.isAlive),
  );
  readonly #network: Network;
  /** The default timeout of the methods. */
  readonly #timeoutMs: number;
  #closing: Promise<void> | undefined;

  /**
   * Starts the nodes and resolves when all are running; a leader may not be elected yet. In a new
   * data directory all nodes are voters. An existing directory keeps its stored membership. Rejects
   * with `USAGE`, or with the errors of `ActorSystem.start` and `ActorSystem.spawn`.
   */
  static async start(options: RaftClusterOptions): Promise<RaftCluster> {
    checkOptions('RaftCluster.start', options, CLUSTER_OPTIONS);
    return abortableStart('RaftCluster.start', signalOf(options), () => RaftCluster.#open(options));
  }

  static async #open(given: RaftClusterOptions): Promise<RaftCluster> {
    const names = nodeNames(given.nodes);
    checkStorage(given);
    checkOptions('network', given.network, NETWORK_OPTIONS);
    let cluster: RaftCluster | undefined;
    const onEvent = (event: SystemEvent): void => {
      if (cluster !== undefined) cluster.#track(event);
      given.onEvent?.(event);
    };
    // The preset is left out here, because it applies only to the links between the nodes.
    const { seed } = given.network ?? {};
    const network = seed === undefined ? {} : { seed };
    const replicas = await Replicas.open(
      {
        ...given,
        options: { leaseReads: false, ...given.options },
        network,
        onEvent,
        operator: 'raft-owner',
      },
      () => new SingleGroupLayout(given.dataDir, names, 'raft'),
    );
    try {
      const made = new RaftCluster(replicas, given);
      cluster = made;
      await Promise.all(replicas.layout.nodes.map((name) => made.#spawn(name, signalOf(given))));
      return made;
    } catch (error) {
      await (cluster ?? replicas).close();
      throw error;
    }
  }

  private constructor(replicas: Replicas<SingleGroupLayout>, given: RaftClusterOptions) {
    this.#replicas = replicas;
    this.#given = given;
    this.#timeoutMs = given.timeoutMs ?? TIMEOUT_MS;
    this.#network = replicas.system.network.among(() => [...this.#links.keys()]);
    if (given.network?.preset !== undefined) this.#network.preset(given.network.preset);
  }

  /** The names of all nodes, dead or alive. */
  get nodes(): readonly NodeName[] {
    return [...this.#links.keys()];
  }

  /** The network between the nodes. Use it to cut links, create partitions and read counters. */
  get network(): Network {
    return this.#network;
  }

  /** Microseconds since the cluster started, as in `NodeStateEvent.at`. */
  now(): number {
    return this.#replicas.system.now();
  }

  /**
   * Waits for a leader and resolves with its name. If several live nodes claim to lead, the highest
   * term wins. With `newerThan`, waits for a leader of a later term.
   */
  async leader(options: Waiting & { readonly newerThan?: number } = {}): Promise<NodeName> {
    const { newerThan, ...waiting } = options;
    return this.#within('leader', waiting, async (deadline) => {
      return (await this.#watch.leader(deadline, newerThan)).name;
    });
  }

  /**
   * The labs' `Start`: proposes a command to one node. A leader replies immediately with the
   * command's index and term. This does not guarantee that the command will commit.
   */
  async start(node: NodeRef, command: Command, options: Waiting = {}): Promise<ProposeResult> {
    return this.#within('start', options, async ({ totalMs, signal }) => {
      const name = await node;
      signal?.throwIfAborted();
      const reply = await this.#ask(name, 'raftPropose', bytesOf(command), totalMs);
      return decodeProposeResult(reply.payload);
    });
  }

  /**
   * Finds the leader, proposes a command and resolves once the leader has appended it. Rejects with
   * `TIMEOUT` if no leader was found (no effect) or if the leader died before replying (outcome
   * unknown).
   */
  async propose(command: Command, options: Waiting = {}): Promise<Placed> {
    const bytes = bytesOf(command);
    return this.#within('propose', options, (deadline) => this.#propose(bytes, deadline));
  }

  #propose(bytes: Uint8Array, deadline: Deadline): Promise<Placed> {
    return this.#atLeader<Placed>('raftPropose', bytes, deadline, (reply, node) => {
      const result = decodeProposeResult(reply);
      return result.isLeader ? { value: { node, index: result.index, term: result.term } } : result;
    });
  }

  /**
   * Waits for the outcome of a proposal: `committed`, or `lost` if another entry was applied at its
   * index. Rejects with `TIMEOUT` if the outcome cannot be determined, because there is no majority
   * or a snapshot has replaced the entry.
   */
  async settled(placed: Placed, options: Waiting = {}): Promise<'committed' | 'lost'> {
    return this.#within('settled', options, (deadline) => this.#settled(placed, deadline));
  }

  #settled(placed: Placed, deadline: Deadline): Promise<'committed' | 'lost'> {
    return this.#settlements.settled(this.#link(placed.node), placed, deadline);
  }

  /**
   * Proposes a command and resolves once it is committed and applied. If the entry is lost in a
   * leader change, proposes it again. After a `TIMEOUT`, the command may still commit.
   */
  async submit(command: Command, options: Waiting = {}): Promise<Placed> {
    const bytes = bytesOf(command);
    return this.#within('submit', options, async (deadline) => {
      for (;;) {
        const placed = await this.#propose(bytes, deadline);
        if ((await this.#settled(placed, deadline)) === 'committed') return placed;
      }
    });
  }

  /**
   * Starts a linearizable read. Once `node` has applied `index`, its state includes every command
   * that committed before this call.
   */
  async readIndex(options: Waiting = {}): Promise<{ node: NodeName; index: number }> {
    return this.#within('readIndex', options, (deadline) => {
      return this.#atLeader('raftRead', NO_BYTES, deadline, (reply, node) => {
        const result = decodeReadResult(reply);
        return result.ok ? { value: { node, index: result.index } } : result;
      });
    });
  }

  /** The labs' `GetState`: the node's term, and whether it believes that it is the leader. */
  async getState(node: NodeRef, options?: Waiting): Promise<{ term: number; isLeader: boolean }> {
    const { currentTerm, isLeader } = await this.status(node, options);
    return { term: currentTerm, isLeader };
  }

  /** The node's role, term, log range and configuration. */
  async status(node: NodeRef, options: Waiting = {}): Promise<Status> {
    const payload = encodeAdminRequest({ type: 'status' });
    return this.#within('status', options, async ({ totalMs }) => {
      const reply = await this.#ask(await node, 'raftAdmin', payload, totalMs);
      return decodeStatus(reply.payload);
    });
  }

  /** The labs' `PersistBytes`: the size of the node's persistent state, without the snapshot. */
  async persistBytes(node: NodeRef, options?: Waiting): Promise<number> {
    return (await this.status(node, options)).persistBytes;
  }

  /** Statistics of the node's thread and disk. */
  async stats(node: NodeRef, options?: Abortable): Promise<ThreadStats> {
    return abortableOn('stats', node, options, (name) => {
      return this.#replicas.system.stats(this.#link(name).name);
    });
  }

  /**
   * Transfers leadership to a voter. Resolves when there is a new leader, or with the failure. If
   * the target already leads, resolves immediately. A live target is retried until the timeout. On
   * an unreliable network, a different node may win the election.
   */
  async transferLeadership(target: NodeRef, options: Waiting = {}): Promise<AdminOutcome> {
    return this.#within('transferLeadership', options, (it) => this.#transfer(target, it));
  }

  async #transfer(target: NodeRef, deadline: Deadline): Promise<AdminOutcome> {
    const { name: leader, state } = await this.#watch.leader(deadline);
    const name = await target;
    const outcome = await retryAdminRequest(
      { type: 'transfer', target: name },
      {
        deadline,
        isPossible: () => this.isAlive(name),
        isDone: async () => (await this.#watch.leader(deadline)).name === name,
        ask: (request) => this.#administer(request, deadline),
      },
    );
    if (outcome.ok && leader !== name) await this.#watch.leader(deadline, state?.term);
    return outcome;
  }

  /**
   * Changes the membership by joint consensus, and resolves with the outcome. Fails with `busy`
   * while another change is in progress. Start new members with `addNode` first; they need time to
   * catch up. Removed members keep running and are not notified.
   */
  async changeMembership(membership: Membership, options: Waiting = {}): Promise<AdminOutcome> {
    const { voters, learners } = membership;
    for (const name of [...voters, ...learners]) this.#link(name);
    const waiting = { timeoutMs: Math.max(CHANGE_TIMEOUT_MS, this.#timeoutMs), ...options };
    return this.#within('changeMembership', waiting, (deadline) => {
      const ask = (request: AdminRequest) => this.#administer(request, deadline);
      return retryAdminRequest({ type: 'change', membership }, { deadline, ask });
    });
  }

  /** Starts a node that is not a member yet. Add it with `changeMembership`. */
  addNode(name: NodeName, options?: Abortable): Promise<void> {
    this.#assertOpen();
    return abortableCall('addNode', options, async () => {
      if (this.#links.has(name))
        throw new ConclaveError('NAME_IN_USE', `node '${name}' already exists`);
      const { layout } = this.#replicas;
      await this.#allowEmptyRestart(name);
      layout.setNodes([...layout.nodes.filter((it) => it !== name), name]);
      await this.#spawn(name);
    });
  }

  /** An earlier node with this name may have lost its log. A new one must not inherit its vote. */
  async #allowEmptyRestart(name: NodeName): Promise<void> {
    const { dataDir } = this.#given;
    if (dataDir === undefined) return;
    const directory = actorPath(dataDir, name);
    const error = hasLogIdentity(directory) ? checkReplica(directory).error : undefined;
    if (error === undefined) return;
    const node = await this.leader();
    const { configuration, lastIndex: index, currentTerm: term } = await this.status(node);
    const isVoter = votersOf(configuration).includes(name);
    if (isVoter || (await this.settled({ node, index, term })) !== 'committed') {
      throw withAdvice(error, `Remove '${name}' from the voters with changeMembership first`);
    }
    retireCorruptReplica(dataDir, name, unixMs());
    allowNewLogs([directory]);
  }

  /** Stops a node that is no longer a member. Its log stays on disk. */
  async removeNode(node: NodeRef, options?: Abortable): Promise<void> {
    await abortableOn('removeNode', node, options, async (name) => {
      const { system, layout } = this.#replicas;
      const link = this.#link(name);
      await system.stop(name);
      link.close();
      this.#links.delete(name);
      layout.setNodes(layout.nodes.filter((it) => it !== name));
    });
  }

  /**
   * The labs' `Snapshot`: stores `bytes` as the state after the applied entry `index`, and compacts
   * the log. Use it for a state machine that reads `applied`; a service in the node's thread uses
   * `ServiceContext.snapshot`. Resolves when the snapshot is durable. Rejects with `USAGE`.
   */
  async snapshot(
    node: NodeRef,
    index: number,
    bytes: Uint8Array,
    options?: Abortable,
  ): Promise<void> {
    const problem = await abortableOn('snapshot', node, options, (name) => {
      return this.#link(name).snapshot(index, bytes);
    });
    if (problem !== undefined) throw usage(problem);
  }

  /**
   * Streams the entries that a node applies, in log order, starting at `from` (default 1). The node
   * never waits for the consumer. About 1 MiB is buffered, and a slow consumer gets a snapshot
   * instead of compacted entries. The stream continues across restarts of the node. Aborting
   * `signal` ends it.
   */
  applied(node: NodeName, options: Abortable & { readonly from?: number } = {}): ApplyStream {
    this.#assertOpen();
    checkOptions('applied', options, { from: 0, signal: 0 });
    const { from = 1 } = options;
    return this.#link(node).stream(from, signalOf(options));
  }

  /**
   * Terminates the node's thread without flushing anything. Resolves when the thread has exited.
   */
  async kill(node: NodeRef, options?: Abortable): Promise<void> {
    await abortableOn('kill', node, options, (name) => {
      return this.#replicas.system.kill(this.#link(name).name);
    });
  }

  /** Restarts the node from its disk, killing it first if it is running. Requires a `dataDir`. */
  async restart(node: NodeRef, options?: Abortable): Promise<void> {
    this.#assertOpen();
    await abortableOn('restart', node, options, async (name) => {
      await this.#replicas.restart(this.#link(name).name).catch((error: unknown) => {
        throw withCodeOfCause(error);
      });
    });
  }

  /** Pauses the node and its timers until `resume`. Messages to it are queued. */
  async pause(node: NodeRef): Promise<void> {
    this.#replicas.system.pause(this.#link(await node).name);
  }

  /** Resumes a paused node. */
  async resume(node: NodeRef): Promise<void> {
    this.#replicas.system.resume(this.#link(await node).name);
  }

  /** Whether the node's thread is running. A paused node counts as alive. */
  isAlive(node: NodeName): boolean {
    return this.#link(node).isAlive;
  }

  /** Stops all nodes cleanly. Pending calls reject with `CLOSED` or `TIMEOUT`. */
  close(): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    this.#watch.close();
    for (const link of this.#links.values()) link.close();
    this.#closing = this.#replicas.close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Throws `NO_SUCH_ACTOR` if there is no node with this name. */
  #link(name: NodeName): NodeLink {
    const link = this.#links.get(name);
    if (link !== undefined) return link;
    throw new ConclaveError('NO_SUCH_ACTOR', `there is no node '${name}'`);
  }

  async #spawn(name: NodeName, signal?: AbortSignal): Promise<void> {
    const replicas = this.#replicas;
    const open = () => replicas.system.channel(name);
    const link = new NodeLink({ name, open, onState: (it) => this.#changed(it) });
    this.#links.set(name, link);
    this.#network.added(name);
    try {
      const service = resolveService(this.#given.service);
      const { dataDir } = this.#given;
      const input = { service, dataDir: dataDir && resolvePath(dataDir) };
      const content = { module: service === undefined ? PLAIN_NODE : NODE, input };
      await replicas.spawn(name, replicas.layout.founders, content, signal && { signal });
    } catch (error) {
      link.close();
      this.#links.delete(name);
      throw withCodeOfCause(error);
    }
  }

  #track(event: SystemEvent): void {
    const link = this.#links.get(event.actor);
    // The system switches to the new incarnation only after this handler returns.
    if (event.type === 'spawned') queueMicrotask(() => link?.up());
    if (event.type === 'exited') link?.down();
  }

  #changed(link: NodeLink): void {
    this.#watch.notify();
    if (link.state === undefined) return;
    if (link.state.isLeader) this.#settlements.leads(link);
    this.#given.onEvent?.({ type: 'state', node: link.name, ...link.state });
  }

  /**
   * Sends a request to a node. Rejects with `ACTOR_FAILED` if the node is already dead. Rejects
   * with `TIMEOUT` if it dies or does not reply in time; the outcome is then unknown.
   */
  async #ask(
    name: NodeName,
    kind: MessageKind,
    payload: Uint8Array,
    timeoutMs: number,
  ): Promise<Envelope> {
    const link = this.#link(name);
    if (!link.isAlive) throw new ConclaveError('ACTOR_FAILED', `node '${name}' is dead`);
    return link.whileAlive(this.#replicas.operator.request({ to: name, kind, payload, timeoutMs }));
  }

  /** Runs a public method with its timeout and its signal. */
  async #within<T>(method: string, options: Waiting, work: (deadline: Deadline) => Promise<T>) {
    checkCallOptions(method, options, { timeoutMs: TIMEOUT, signal: 0 });
    const deadline = new Deadline(options.timeoutMs ?? this.#timeoutMs, signalOf(options));
    return abortable(method, deadline.signal, () => work(deadline));
  }

  async #administer(request: AdminRequest, deadline: Deadline): Promise<AdminOutcome> {
    return this.#atLeader('raftAdmin', encodeAdminRequest(request), deadline, (reply) => {
      const value = decodeAdminResult(reply);
      return !value.ok && value.error === 'notLeader' ? { leader: value.leader } : { value };
    });
  }

  /** Sends a request to the leader, following redirects and retrying until the deadline. */
  async #atLeader<T>(
    kind: MessageKind,
    payload: Uint8Array,
    deadline: Deadline,
    decode: (reply: Uint8Array, node: NodeName) => Answer<T>,
  ): Promise<T> {
    let hint: NodeName | null = null;
    for (;;) {
      const node: NodeName = hint ?? (await this.#watch.leader(deadline)).name;
      let answer: Answer<T> = { leader: null };
      try {
        answer = decode((await this.#ask(node, kind, payload, deadline.remainingMs)).payload, node);
      } catch (error) {
        // `ACTOR_FAILED` means that the request was never sent, so retrying is safe.
        if (!(error instanceof ConclaveError && error.code === 'ACTOR_FAILED')) throw error;
      }
      if ('value' in answer) return answer.value;
      const { leader } = answer;
      const isNews = leader !== null && leader !== node && this.nodes.includes(leader);
      hint = isNews && this.isAlive(leader) ? leader : null;
      if (hint === null) await this.#watch.changed(Math.min(AGAIN_MS, deadline.remainingMs));
      if (deadline.remainingMs === 0) {
        throw new ConclaveError(
          'TIMEOUT',
          `no leader accepted the request within ${deadline.totalMs} ms`,
        );
      }
    }
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new ConclaveError('CLOSED', 'the system is closed');
  }
}

/** The reply of a presumed leader: a result, or a redirect. */
type Answer<T> = { readonly value: T } | { readonly leader: NodeName | null };

/** Encodes a command. Throws `USAGE` for any value that encoding would silently alter. */
function bytesOf(command: Command): Uint8Array {
  if (command instanceof Uint8Array) return command;
  if (typeof command === 'string' && command.isWellFormed())
    return new TextEncoder().encode(command);
  throw usage('a command must be a Uint8Array, or a string without lone surrogates');
}
