/**
 * The client of a replicated state machine and of the sharded store. It runs in the caller's thread
 * and retries each request until the request has a result or reaches its deadline.
 *
 * A `Request` waits in the `ShardQueue` of its shard. On a flush, `Routes` finds the `Group` that
 * owns the shard, and the group sends all of its queues' requests to its leader in one message. If
 * the message fails, its requests return to their queues. An unsharded group is the case of one
 * queue, `UNSHARDED`, with a fixed route. In a sharded store, that route leads to the controller.
 *
 * A command keeps its sequence number in the shard's session, which moves with the shard. Any group
 * can therefore deduplicate a retry, and the command executes once (J15). A shard's `once`
 * commands execute in the order of their calls, with the exceptions in `write-pipeline.ts`.
 *
 * One flush sends about 8 MiB of a backlog. Renewals of locks and keys need no session, and
 * overtake the rest.
 */
import type { Shard, ShardConfiguration } from '../../machines/shards/configuration.js';
import type { Address } from '../ports.js';
import type { Done, RequestKind } from '../rsm/requests.js';
import { type BatchAnswer, COMMAND_BYTES_MAX } from '../rsm/wire.js';
import { Deadlines } from './deadlines.js';
import type { Group, GroupOwner } from './group.js';
import type { ClientHost, ClientSettings } from './host.js';
import { Request, type TimeLimit, UNSHARDED } from './request.js';
import { Routes } from './routes.js';
import type { Batch, ShardQueue } from './shard-queue.js';
import { WriteRounds } from './write-rounds.js';

/** The number and total size of the requests that have not ended, for backpressure. */
export interface PendingLoad {
  requests: number;
  bytes: number;
  onRequestEnded?: () => void;
}

/** @internal */
export class Client {
  readonly pending: PendingLoad = { requests: 0, bytes: 0 };
  /** The number and total size of the requests since the last flush. */
  readonly unflushed = { requests: 0, bytes: 0 };
  readonly #host: ClientHost;
  readonly #routes: Routes;
  readonly #deadlines: Deadlines;
  /** The queues for the next flush. */
  #scheduled: ShardQueue[] = [];
  #isClosed = false;

  constructor(settings: ClientSettings, host: ClientHost) {
    this.#host = host;
    const owner: GroupOwner = {
      settings,
      host,
      rounds: new WriteRounds(host, () => {
        for (const group of this.#routes.groups.values()) group.scheduleQueues();
      }),
      schedule: (queue) => this.#schedule(queue),
      settle: (batch, answer) => this.#settle(batch, answer),
      unreachable: (group) => this.#routes.unreachable(group),
    };
    this.#routes = new Routes(owner, (query, done) => this.ask('read', query, done, UNSHARDED));
    this.#deadlines = new Deadlines(host, {
      open: () => this.#pending(),
      giveUp: (request) => this.giveUp(request),
    });
  }

  /** The presumed leader of the unsharded group or the controller. */
  get target(): Address {
    return this.#routes.fixed.target;
  }

  /** The newest known configuration of a sharded store; undefined until one has been fetched. */
  get configuration(): ShardConfiguration | undefined {
    return this.#routes.configuration;
  }

  /**
   * Queues a request and calls `done` exactly once, immediately if the request is refused. Without
   * a `limit`, the request never times out.
   */
  ask(
    kind: RequestKind,
    bytes: Uint8Array,
    done: Done,
    shard: Shard = UNSHARDED,
    limit?: TimeLimit,
  ): Request {
    const { pending } = this;
    const sizeBytes = bytes.length;
    pending.requests++;
    pending.bytes += sizeBytes;
    const request = new Request(shard, kind, bytes, (outcome) => {
      pending.requests--;
      pending.bytes -= sizeBytes;
      pending.onRequestEnded?.();
      this.#host.requestEnded?.(kind, outcome, shard);
      done(outcome);
    });
    if (this.#isClosed || sizeBytes > COMMAND_BYTES_MAX) {
      request.fail(this.#isClosed ? 'closed' : 'tooLarge');
      return request;
    }
    if (limit !== undefined) this.#deadlines.set(request, limit);
    this.unflushed.requests++;
    this.unflushed.bytes += sizeBytes;
    const queue = this.#routes.queueOf(shard);
    queue.add(kind, request);
    this.#schedule(queue);
    return request;
  }

  /** Ends a request with `timeout`. If it was already sent, it may still be executed. */
  giveUp(request: Request): void {
    if (request.isOver) return;
    const queue = this.#routes.queueOf(request.shard);
    const holder = request.message ?? queue;
    request.fail('timeout');
    holder.abandonRequest();
    // The session's window may now have space for queued commands.
    this.#schedule(queue);
  }

  /** Offers the queued requests to their groups. The host calls this after `wantFlush`. */
  flush(): void {
    const scheduled = this.#scheduled;
    this.#scheduled = [];
    this.unflushed.requests = 0;
    this.unflushed.bytes = 0;
    if (this.#isClosed) return;
    const groups: Group[] = [];
    for (const queue of scheduled) {
      queue.isScheduled = false;
      const group = queue.isBackingOff ? undefined : this.#routes.groupFor(queue);
      group?.queues.add(queue);
      if (group !== undefined && !groups.includes(group)) groups.push(group);
    }
    for (const group of groups) group.dispatch({ type: 'batchReady' });
  }

  /** Updates the replicas of the unsharded group or the controller, after a membership change. */
  moveTo(nodes: readonly Address[]): void {
    this.#routes.fixed.dispatch({ type: 'moved', nodes });
  }

  /** Resends the pending requests of the node's group to this node, without waiting for a probe. */
  leaderElected(node: Address): void {
    for (const group of this.#routes.groups.values()) {
      if (group.has(node)) group.dispatch({ type: 'leaderFound', node });
    }
  }

  /** Makes each group with pending requests probe for its leader now, ahead of its timer. */
  searchNow(): void {
    for (const group of this.#routes.groups.values()) {
      group.dispatch({ type: 'rerouted' });
      group.dispatch({ type: 'stalled' });
    }
  }

  /** Ends all pending requests with `closed`, and sends nothing more. */
  close(): void {
    this.#isClosed = true;
    for (const request of this.#pending()) request.fail('closed');
    for (const group of this.#routes.groups.values()) {
      group.recall();
      group.queues.clear();
    }
  }

  #schedule(queue: ShardQueue): void {
    if (queue.isScheduled || !queue.hasWork || this.#isClosed) return;
    queue.isScheduled = true;
    if (this.#scheduled.push(queue) === 1) this.#host.wantFlush();
  }

  #settle(batch: Batch, answer: BatchAnswer | undefined): void {
    const { queue, requests } = batch;
    if (answer?.status === 'done') {
      // A reply that has reached `REPLY_BYTES_FULL` has only the leading results.
      const omitted = requests.splice(Math.max(1, answer.results.length));
      queue.complete(batch, answer.results);
      if (omitted.length > 0) this.#settle({ ...batch, requests: omitted }, undefined);
    } else if (answer?.status === 'expired') queue.expire(batch);
    // A callback for an earlier batch of the same reply may have closed the client.
    else if (this.#isClosed) for (const request of requests) request.fail('closed');
    else {
      queue.requeue(batch);
      if (answer?.status === 'misrouted') this.#routes.redirect(queue, answer.leader);
    }
    this.#schedule(queue);
  }

  /** All pending requests, whether in flight or queued. */
  #pending(): readonly Request[] {
    const { groups, queues } = this.#routes;
    const batches = [...groups.values()].flatMap((group) => group.batchesInFlight);
    const all = [...batches, ...queues.values()].flatMap(({ requests }) => requests);
    return all.filter(({ isOver }) => !isOver);
  }
}
