/**
 * A Raft system on worker threads: each node an actor on a thread of its own, with its log on disk.
 * The handle is in the owner's thread, which is no part of the nodes' network: what it asks a node
 * is never lost, whatever the network between the nodes does.
 */
import {
  type AdminRequest,
  decodeAdminResult,
  decodeProposeResult,
  decodeReadResult,
  decodeStatus,
  encodeAdminRequest,
  type ProposeResult,
  type Status,
} from '../../actors/raft/clients.js';
import type { Membership } from '../../machines/raft/configuration.js';
import type { AdminOutcome } from '../../machines/raft/effects.js';
import {
  type Abortable,
  abortable,
  abortableCall,
  abortableOn,
  abortableStart,
  onAbort,
  signalOf,
} from '../aborted.js';
import { ConclaveError, usage } from '../errors.js';
import type { ThreadStats } from '../host/control-protocol.js';
import { refuseMisspelt, warnOfUnknownOptions } from '../misspelt.js';
import type { Network } from '../router/network.js';
import { ApplyStream } from './apply-stream.js';
import { ClusterNodes } from './cluster-nodes.js';
import {
  CLUSTER_OPTIONS,
  type NodeName,
  type NodeRef,
  type RaftClusterOptions,
} from './cluster-options.js';
import { Deadline } from './leader-watch.js';
import { askUntilTaken } from './patience.js';

/** Bytes, or a text that stands for its UTF-8 bytes. */
export type Command = Uint8Array | string;

/** How long to wait. */
export interface Waiting extends Abortable {
  /** Rejects with `TIMEOUT` after this long; default: what the system was started with. */
  readonly timeoutMs?: number;
}

/** Where a leader put a command: it will be applied there, in that term, or never. */
export interface Placed {
  readonly node: NodeName;
  readonly index: number;
  readonly term: number;
}

const TIMEOUT_MS = 10_000;
/** A change of membership waits until its learners have caught up: at least so long. */
const CHANGE_TIMEOUT_MS = 30_000;
/** A leader that is busy, or a follower that knows no leader, is asked again after this long. */
const AGAIN_MS = 5;
const NO_BYTES = new Uint8Array();

export class RaftCluster {
  readonly #nodes: ClusterNodes;
  /** How long its methods wait unless they are told otherwise. */
  readonly #timeoutMs: number;
  #closing: Promise<void> | undefined;

  /**
   * Starts the nodes (all voters when the data directory is new, else with whatever members the
   * system has by then) and resolves when all have booted; they elect a leader by themselves.
   * Rejects with `USAGE`, and with what `ActorSystem.start` and `ActorSystem.spawn` reject with.
   */
  static async start(options: RaftClusterOptions): Promise<RaftCluster> {
    refuseMisspelt('RaftCluster.start', options, CLUSTER_OPTIONS);
    if (options.memory === true && options.dataDir !== undefined) {
      throw usage('a system keeps its logs in memory or in a dataDir, not in both');
    }
    const start = () => ClusterNodes.start(options);
    const nodes = await abortableStart('RaftCluster.start', signalOf(options), start);
    return new RaftCluster(nodes, options.timeoutMs ?? TIMEOUT_MS);
  }

  private constructor(nodes: ClusterNodes, timeoutMs: number) {
    this.#nodes = nodes;
    this.#timeoutMs = timeoutMs;
  }

  /** The names of all nodes, dead or alive. */
  get nodes(): readonly NodeName[] {
    return this.#nodes.names();
  }

  /** The links between the nodes: cuts, partitions, presets, counters. */
  get network(): Network {
    return this.#nodes.network;
  }

  /** Microseconds since the start of the system, as in `NodeStateEvent.at`. */
  now(): number {
    return this.#nodes.system.now();
  }

  /**
   * Resolves with the leader as soon as there is one: the living node that leads in the highest
   * term. With `newerThan`, only one of a later term.
   */
  async leader(options: Waiting & { readonly newerThan?: number } = {}): Promise<NodeName> {
    const { newerThan, ...waiting } = options;
    return this.#within('leader', waiting, async (deadline) => {
      return (await this.#nodes.watch.leader(deadline, newerThan)).name;
    });
  }

  /**
   * The labs' `Start`: gives a command to that node. If it leads, it answers at once where the
   * command stands; that is no promise that it will be committed.
   */
  async start(node: NodeRef, command: Command, options: Waiting = {}): Promise<ProposeResult> {
    return this.#within('start', options, async ({ totalMs, signal }) => {
      const name = await node;
      signal?.throwIfAborted();
      return this.#start(name, bytesOf(command), totalMs);
    });
  }

  /**
   * Gives a command to the leader, whoever that is by then, and resolves when it has been taken.
   * Rejects with `TIMEOUT`: if no leader was found it had no effect; if a leader that was asked
   * died, that is unknown.
   */
  async propose(command: Command, options: Waiting = {}): Promise<Placed> {
    const bytes = bytesOf(command);
    return this.#within('propose', options, (deadline) => this.#propose(bytes, deadline));
  }

  #propose(bytes: Uint8Array, deadline: Deadline): Promise<Placed> {
    return this.#atLeader(deadline, async (node) => {
      const result = await this.#start(node, bytes, deadline.remainingMs);
      if (!result.isLeader) return result;
      return { isLeader: true, value: { node, index: result.index, term: result.term } };
    });
  }

  /**
   * Resolves when what `propose` or `start` has placed is applied, with `committed`, or with `lost`
   * when another entry is applied there: then it never will be. Rejects with `TIMEOUT` when that
   * cannot be told (no majority, or a snapshot stands in the place of the entry).
   */
  async settled(placed: Placed, options: Waiting = {}): Promise<'committed' | 'lost'> {
    return this.#within('settled', options, (deadline) => this.#settled(placed, deadline));
  }

  #settled(placed: Placed, deadline: Deadline): Promise<'committed' | 'lost'> {
    return this.#nodes.settlements.settled(this.#nodes.link(placed.node), placed, deadline);
  }

  /**
   * Gives a command to the leader and resolves when it is committed and that leader has applied it.
   * One that is lost on the way is given again. Rejects with `TIMEOUT`: then it may still be
   * committed.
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
   * A linearizable read: the state of `node` after entry `index`, or after a later one, answers
   * what was asked before this call.
   */
  async readIndex(options: Waiting = {}): Promise<{ node: NodeName; index: number }> {
    return this.#within('readIndex', options, (deadline) => this.#readIndex(deadline));
  }

  #readIndex(deadline: Deadline): Promise<{ node: NodeName; index: number }> {
    return this.#atLeader(deadline, async (node) => {
      const reply = await this.#nodes.ask(node, 'raftRead', NO_BYTES, deadline.remainingMs);
      const result = decodeReadResult(reply.payload);
      if (!result.ok) return { isLeader: false, leader: result.leader };
      return { isLeader: true, value: { node, index: result.index } };
    });
  }

  /** What the labs' `GetState` tells: the node's term, and whether it thinks that it leads. */
  async getState(node: NodeRef, options?: Waiting): Promise<{ term: number; isLeader: boolean }> {
    const { currentTerm, isLeader } = await this.status(node, options);
    return { term: currentTerm, isLeader };
  }

  async status(node: NodeRef, options: Waiting = {}): Promise<Status> {
    const payload = encodeAdminRequest({ type: 'status' });
    return this.#within('status', options, async ({ totalMs }) => {
      const reply = await this.#nodes.ask(await node, 'raftAdmin', payload, totalMs);
      return decodeStatus(reply.payload);
    });
  }

  /** What the node's disk must hold beside the snapshot: the labs' `PersistBytes`. */
  async persistBytes(node: NodeRef, options?: Waiting): Promise<number> {
    return (await this.status(node, options)).persistBytes;
  }

  /** How the node's thread and its disk fare. */
  async stats(node: NodeRef, options?: Abortable): Promise<ThreadStats> {
    return abortableOn('stats', node, options, (name) => {
      return this.#nodes.system.stats(this.#nodes.link(name).name);
    });
  }

  /**
   * Hands the leadership to a voter and resolves when there is another leader, at once where this
   * one leads, or when it has failed. A target that is alive and does not take over is asked again
   * while there is time. In a bad network the other may be a third one.
   */
  async transferLeadership(target: NodeRef, options: Waiting = {}): Promise<AdminOutcome> {
    return this.#within('transferLeadership', options, (it) => this.#transfer(target, it));
  }

  async #transfer(target: NodeRef, deadline: Deadline): Promise<AdminOutcome> {
    const { name: leader, state } = await this.#nodes.watch.leader(deadline);
    const name = await target;
    const outcome = await askUntilTaken(
      { type: 'transfer', target: name },
      {
        deadline,
        isPossible: () => this.isAlive(name),
        isDone: async () => (await this.#nodes.watch.leader(deadline)).name === name,
        ask: (request) => this.#administer(request, deadline),
      },
    );
    if (outcome.ok && leader !== name) await this.#nodes.watch.leader(deadline, state?.term);
    return outcome;
  }

  /**
   * Makes these the members, by joint consensus, and resolves when they are or when it has failed:
   * with `busy` while another change is under way. New ones must run (`addNode`), and have the time
   * to catch up; those that are left out go on running, and are not told.
   */
  async changeMembership(membership: Membership, options: Waiting = {}): Promise<AdminOutcome> {
    const { voters, learners } = membership;
    for (const name of [...voters, ...learners]) this.#nodes.link(name);
    const waiting = { timeoutMs: Math.max(CHANGE_TIMEOUT_MS, this.#timeoutMs), ...options };
    return this.#within('changeMembership', waiting, (deadline) => {
      const ask = (request: AdminRequest) => this.#administer(request, deadline);
      return askUntilTaken({ type: 'change', membership }, { deadline, ask });
    });
  }

  /** Starts a node that waits to be made a member (`changeMembership`). */
  addNode(name: NodeName, options?: Abortable): Promise<void> {
    this.#assertOpen();
    return abortableCall('addNode', options, () => this.#nodes.add(name));
  }

  /** Ends a node that is no member any more; its log stays on disk. */
  async removeNode(node: NodeRef, options?: Abortable): Promise<void> {
    await abortableOn('removeNode', node, options, (name) => this.#nodes.remove(name));
  }

  /**
   * The labs' `Snapshot`: the state after entry `index`, which the node has applied, is in `bytes`,
   * and its log up to there may go. For a state machine that follows `applied` in this thread; a
   * service in the node's thread has its own way (`ServiceContext.snapshot`). Resolves when it is
   * on the node's disk. Rejects with `USAGE`.
   */
  async snapshot(
    node: NodeRef,
    index: number,
    bytes: Uint8Array,
    options?: Abortable,
  ): Promise<void> {
    const problem = await abortableOn('snapshot', node, options, (name) => {
      return this.#nodes.link(name).snapshot(index, bytes);
    });
    if (problem !== undefined) throw usage(problem);
  }

  /**
   * What a node applies, in the order of the log, from entry `from` on (default: the first). The
   * node never waits for the consumer: at most 1 MiB is on its way, a slow consumer lags, and gets
   * a snapshot in the place of entries that have been compacted away meanwhile. After a restart of
   * the node it goes on where it was. An abort of `signal` ends the stream.
   */
  applied(node: NodeName, options: Abortable & { readonly from?: number } = {}): ApplyStream {
    this.#assertOpen();
    warnOfUnknownOptions('applied', options, { from: 0, signal: 0 });
    const { from = 1 } = options;
    const signal = signalOf(options);
    const link = this.#nodes.link(node);
    const unsubscribe = onAbort(signal, () => void stream.return());
    const stream = link.stream((id, post) => {
      return new ApplyStream(id, from, post, (ended) => {
        unsubscribe();
        link.dropStream(ended);
      });
    });
    if (signal?.aborted) void stream.return();
    return stream;
  }

  /** Ends the node's thread where it stands; nothing is flushed. Resolves when it is dead. */
  async kill(node: NodeRef, options?: Abortable): Promise<void> {
    await abortableOn('kill', node, options, (name) => {
      return this.#nodes.system.kill(this.#nodes.link(name).name);
    });
  }

  /** Kills it if it is alive, and gives it a new life with the disk of the last. */
  async restart(node: NodeRef, options?: Abortable): Promise<void> {
    this.#assertOpen();
    await abortableOn('restart', node, options, (name) => this.#nodes.restart(name));
  }

  /** The node stands still, timers included, until `resume`; messages to it wait. */
  async pause(node: NodeRef): Promise<void> {
    this.#nodes.system.pause(this.#nodes.link(await node).name);
  }

  async resume(node: NodeRef): Promise<void> {
    this.#nodes.system.resume(this.#nodes.link(await node).name);
  }

  isAlive(node: NodeName): boolean {
    return this.#nodes.link(node).isAlive;
  }

  /** Stops all nodes cleanly. What is under way rejects with `CLOSED` or `TIMEOUT`. */
  close(): Promise<void> {
    this.#closing ??= this.#nodes.close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Runs a public method with its timeout and its signal. */
  #within<T>(method: string, options: Waiting, work: (deadline: Deadline) => Promise<T>) {
    warnOfUnknownOptions(method, options, { timeoutMs: 0, signal: 0 });
    const deadline = new Deadline(options.timeoutMs ?? this.#timeoutMs, signalOf(options));
    return abortable(method, deadline.signal, () => work(deadline));
  }

  async #start(node: NodeName, command: Uint8Array, timeoutMs: number): Promise<ProposeResult> {
    const reply = await this.#nodes.ask(node, 'raftPropose', command, timeoutMs);
    return decodeProposeResult(reply.payload);
  }

  async #administer(request: AdminRequest, deadline: Deadline): Promise<AdminOutcome> {
    const payload = encodeAdminRequest(request);
    return this.#atLeader(deadline, async (node) => {
      const reply = await this.#nodes.ask(node, 'raftAdmin', payload, deadline.remainingMs);
      const outcome = decodeAdminResult(reply.payload);
      const isElsewhere = !outcome.ok && outcome.error === 'notLeader';
      if (isElsewhere) return { isLeader: false, leader: outcome.leader };
      return { isLeader: true, value: outcome };
    });
  }

  /** Asks whoever leads until one that does has answered. */
  async #atLeader<T>(deadline: Deadline, ask: (node: NodeName) => Promise<Answer<T>>): Promise<T> {
    let hint: NodeName | null = null;
    for (;;) {
      const node: NodeName = hint ?? (await this.#nodes.watch.leader(deadline)).name;
      let answer: Answer<T>;
      try {
        answer = await ask(node);
      } catch (error) {
        // It was dead already: nobody was asked.
        if (!(error instanceof ConclaveError && error.code === 'ACTOR_FAILED')) throw error;
        answer = { isLeader: false, leader: null };
      }
      if (answer.isLeader) return answer.value;
      const { leader } = answer;
      const isNews = leader !== null && leader !== node && this.nodes.includes(leader);
      hint = isNews && this.isAlive(leader) ? leader : null;
      if (hint === null) await this.#nodes.watch.changed(Math.min(AGAIN_MS, deadline.remainingMs));
      if (deadline.remainingMs === 0) {
        throw new ConclaveError('TIMEOUT', `no leader took it within ${deadline.totalMs} ms`);
      }
    }
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new ConclaveError('CLOSED', 'the system is closed');
  }
}

/** What a node said that was taken for the leader. */
type Answer<T> =
  | { readonly isLeader: true; readonly value: T }
  | { readonly isLeader: false; readonly leader: NodeName | null };

/** Throws `USAGE` for what is neither: on its way it would be cut, or become something else. */
function bytesOf(command: Command): Uint8Array {
  if (command instanceof Uint8Array) return command;
  if (typeof command === 'string' && command.isWellFormed())
    return new TextEncoder().encode(command);
  throw usage('a command is a Uint8Array, or a text without half characters');
}
