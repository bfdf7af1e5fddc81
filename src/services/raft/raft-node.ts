/**
 * The entry module of a node's thread. It connects the Raft actor, the user's service and the
 * channels to the owner.
 */

import type { MessagePort } from 'node:worker_threads';
import { LogCache } from '../../../actors/log-cache.js';
import type { SnapshotTaken } from '../../../actors/raft/inbox.js';
import { type RaftSpawnInput, raftActor } from '../../../actors/raft/raft-actor.js';
import { entriesIn } from '../../../actors/raft/records.js';
import { SnapshotStore } from '../../../actors/raft/snapshot-store.js';
import type { RaftContext } from '../../../machines/raft/state.js';
import type { ActorBinding, PortContext } from '../../runtime/host/binding.js';
import { connectFailureHints } from '../../store/replicas/thread/failure-hints.js';
import { laterIn, SnapshotTaker } from '../../store/replicas/thread/snapshot-taker.js';
import { connectWakeUps } from '../../store/replicas/thread/wake-ups.js';
import { ApplyFeed } from './apply-feed.js';
import type { FromNode, NodeState, ToNode } from './node-protocol.js';
import { retentionLimiter } from './retention-limit.js';
import { type CreateService, loadService, noService, type ResolvedService } from './service.js';

/** The input that a node is spawned with. */
export interface RaftNodeInput extends RaftSpawnInput {
  readonly service: ResolvedService | undefined;
  readonly dataDir?: string | undefined;
}

/** The `BindingFactory` of a node. */
export async function actor(input: unknown): Promise<ActorBinding> {
  const { service, dataDir } = input as RaftNodeInput;
  const create = service === undefined ? noService : await loadService(service);
  return {
    definition: raftActor,
    ports: (context) => nodePorts(context, create, { input: service?.input, dataDir }),
  };
}

function nodePorts(
  context: PortContext,
  create: CreateService,
  { input, dataDir }: { readonly input: unknown; readonly dataDir: string | undefined },
): Readonly<Record<string, unknown>> {
  const { name, incarnation } = context;
  const log = new LogCache({ archive: entriesIn(context.thread?.archive) });
  const snapshots = new SnapshotStore({ files: context.thread?.openSnapshots() });
  const later = laterIn(context);
  const done = (event: SnapshotTaken) => context.complete('service', event);
  const taker = new SnapshotTaker({ snapshots, log, later, done });
  context.onStop(() => taker.close());
  const take = (index: number, state: Uint8Array | Iterable<Uint8Array>) =>
    taker.take(index, state);
  const service = create({
    name,
    incarnation,
    input,
    snapshot: take,
    onStop: (cleanup) => context.onStop(cleanup),
  });
  connectFailureHints(context);
  connectWakeUps(context);
  const feed = new ApplyFeed(service, log, snapshots, later);
  const owners = new Owners(feed, take);
  context.thread?.onChannel((port) => owners.add(port, (work) => context.thread?.guard(work)));
  const limitRetention = dataDir === undefined ? undefined : retentionLimiter(log, dataDir);
  context.thread?.onTurn((state, now) => {
    const raft = (state as { context: RaftContext }).context;
    owners.afterTurn(raft, now);
    limitRetention?.(raft, now);
    feed.flush();
  });
  return { log, snapshots, service: feed };
}

/** Serves the channels that owners have opened to this node. */
class Owners {
  readonly #feed: ApplyFeed;
  readonly #take: (index: number, bytes: Uint8Array) => boolean;
  readonly #ports = new Set<MessagePort>();
  /** Snapshot requests that wait for their snapshot to become durable. */
  #taking: { readonly id: number; readonly index: number; readonly port: MessagePort }[] = [];
  #unsynced: RaftContext['unsyncedSnapshots'] = [];
  #state: NodeState | undefined;

  constructor(feed: ApplyFeed, take: (index: number, bytes: Uint8Array) => boolean) {
    this.#feed = feed;
    this.#take = take;
  }

  /** Handlers run inside `guard`, so that an error such as disk corruption fails the actor. */
  add(port: MessagePort, guard: (work: () => void) => void): void {
    this.#ports.add(port);
    port.on('message', (message: ToNode) => guard(() => this.#handle(message, port)));
    port.on('close', () => {
      this.#ports.delete(port);
      this.#feed.drop(port);
    });
    if (this.#state !== undefined) post(port, { type: 'state', state: this.#state });
  }

  /** Called after each turn. The turn's writes may not be durable yet. */
  afterTurn(context: RaftContext, at: number): void {
    const { log, unsyncedSnapshots: unsynced } = context;
    // A snapshot that is no longer in the unsynced list is durable. If the list is empty, the
    // latest snapshot is durable.
    const settled = this.#unsynced.findLast((it) => !unsynced.includes(it));
    const onDisk = unsynced.length === 0 ? log.snapshot : settled;
    this.#unsynced = unsynced;
    if (this.#taking.length > 0 && onDisk !== undefined) this.#answer(onDisk.index);
    this.#reportState(context, at);
  }

  #reportState({ currentTerm: term, leader, leaderId, votedFor }: RaftContext, at: number): void {
    const isLeader = leader !== null;
    const before = this.#state;
    if (
      before?.term === term &&
      before.isLeader === isLeader &&
      before.leader === leaderId &&
      before.votedFor === votedFor
    ) {
      return;
    }
    const state = { at, term, isLeader, leader: leaderId, votedFor };
    this.#state = state;
    for (const port of this.#ports) post(port, { type: 'state', state });
  }

  #handle(message: ToNode, port: MessagePort): void {
    if (message.type !== 'snapshot') {
      this.#feed.handle(message, port);
      return;
    }
    const { id, index, bytes } = message;
    const { applied } = this.#feed;
    const isApplied = Number.isSafeInteger(index) && index > 0 && index <= applied;
    let problem: string | undefined;
    if (!isApplied) problem = `entry ${index} is not applied, ${applied} is the last`;
    else if (!this.#take(index, bytes)) problem = 'an earlier snapshot is still being written';
    if (problem === undefined) this.#taking.push({ id, index, port });
    else post(port, { type: 'snapshotTaken', id, problem });
  }

  /** Acknowledges the snapshot requests that the durable snapshot at `snapshotIndex` covers. */
  #answer(snapshotIndex: number): void {
    const waiting = this.#taking;
    this.#taking = waiting.filter(({ index }) => index > snapshotIndex);
    for (const { id, index, port } of waiting) {
      if (index > snapshotIndex) continue;
      post(port, { type: 'snapshotTaken', id, problem: undefined });
    }
  }
}

function post(port: MessagePort, message: FromNode): void {
  port.postMessage(message);
}
