/**
 * The client of the sharded store. It runs in the caller's thread. A request is either in its
 * shard's queue or in a message to one replica of the owning group. It ends with a result or at its
 * deadline. If the message fails, the request returns to the queue and is resent to the current
 * owner and leader.
 *
 * All requests waiting for a group are batched into one message, one log entry and one reply. A
 * command keeps its sequence number in the shard's session, which moves with the shard. Any group
 * can therefore deduplicate a retry, and the command executes once (J15).
 */
import {
  afterAnswer,
  afterMiss,
  endsRound,
  type Miss,
  type Pauses,
  pauseMicros,
} from '../../machines/rsm/route.js';
import type { Shard, ShardConfiguration } from '../../machines/shards/configuration.js';
import type { Address, Micros } from '../ports.js';
import { callOf, RsmClient } from '../rsm/client.js';
import {
  BATCH_BYTES_MAX,
  type Call,
  ClientSession,
  type Done,
  type Request,
  type RequestKind,
} from '../rsm/requests.js';
import {
  answerIn,
  COMMAND_BYTES_MAX,
  type CommandResult,
  decodeSession,
  qualifiedBySender,
} from '../rsm/wire.js';
import { Deadlines } from './deadlines.js';
import { type Group, GroupMessage, type MessageSender } from './group-message.js';
import { type ShardBatch, type ShardQueue, ShardRequest, type TimeLimit } from './shard-queue.js';
import { ShardRoutes } from './shard-routes.js';

export interface ShardedClientSettings extends Pauses {
  readonly controllers: readonly Address[];
  readonly sessionTtlMicros: number;
  /** The interval between controller queries while a shard's owner is unknown. */
  readonly refreshMicros: Micros;
}

export interface ShardedClientHost {
  now(): Micros;
  /** Sends a call. The host assigns its correlation id and reports its outcome exactly once. */
  send(call: Call): void;
  /** Calls `over` after the delay. Replaces any earlier timer with the same key `whose`. */
  pause(whose: object, delayMicros: Micros, over: () => void): void;
  /** Asks the host to call `flush()` soon. */
  wantFlush(): void;
}

/** The backoff doubles after this many `misrouted` replies. */
const MISSES_PER_DOUBLING = 4;

export class ShardedClient {
  readonly #settings: ShardedClientSettings;
  readonly #host: ShardedClientHost;
  readonly #controller: RsmClient;
  readonly #routes: ShardRoutes;
  readonly #deadlines: Deadlines;
  /** The queues that have something to send. */
  #wanting: ShardQueue[] = [];
  #isClosed = false;

  readonly #sender: MessageSender = {
    answered: (message, from, payload) => this.#answered(message, from, payload),
    missed: (message, miss) => this.#missed(message, miss),
  };

  constructor(settings: ShardedClientSettings, host: ShardedClientHost) {
    this.#settings = settings;
    this.#host = host;
    const { controllers: nodes, refreshMicros, ...times } = settings;
    const controller: RsmClient = new RsmClient(
      { nodes, ...times },
      {
        now: () => host.now(),
        request: (...request) => host.send(callOf(controller, ...request)),
        pause: (delayMicros) => host.pause(controller, delayMicros, () => controller.pauseOver()),
        wantFlush: () => host.wantFlush(),
      },
    );
    this.#controller = controller;
    this.#routes = new ShardRoutes({
      controller,
      pause: (over) => host.pause(this, refreshMicros, over),
      moved: (queue) => this.#want(queue),
      gone: (group) => this.#recall(group),
    });
    this.#deadlines = new Deadlines(host, {
      open: () => this.#open(),
      giveUp: (request) => this.giveUp(request),
    });
  }

  /** The newest configuration that the client knows. */
  get configuration(): ShardConfiguration | undefined {
    return this.#routes.configuration;
  }

  /** Queues a request and calls `done` exactly once. Without a `limit`, it never times out. */
  ask(shard: Shard, kind: RequestKind, bytes: Uint8Array, done: Done, limit?: TimeLimit) {
    const request = new ShardRequest(shard, kind, bytes, done);
    const isTooLarge = bytes.length > COMMAND_BYTES_MAX;
    if (this.#isClosed || isTooLarge) {
      request.end({ ok: false, error: isTooLarge ? 'tooLarge' : 'closed', isUnknown: false });
      return request;
    }
    if (limit !== undefined) this.#deadlines.set(request, limit);
    const queue = this.#routes.queueOf(shard);
    queue.add(request);
    this.#want(queue);
    return request;
  }

  /** Ends a request with `timeout`. If it was already sent, it may still be executed. */
  giveUp(request: ShardRequest): void {
    if (request.isOver) return;
    const { part, shard } = request;
    const message = part?.message;
    request.end({ ok: false, error: 'timeout', isUnknown: part !== undefined });
    if (message === undefined) this.#routes.queueOf(shard).gaveUp();
    // Abandon a message with no waiters left, so that it does not delay later requests.
    else if (--message.waiterCount === 0) this.#takeBack(message);
  }

  /** Updates the addresses of the controller's replicas. */
  readdress(controllers: readonly Address[]): void {
    this.#controller.moveTo(controllers);
  }

  /** Sends a request to the controller. */
  askController(kind: RequestKind, bytes: Uint8Array, done: Done): Request {
    return this.#controller.ask(kind, bytes, done);
  }

  giveUpController(request: Request): void {
    this.#controller.giveUp(request);
  }

  /** Sends the queued requests, batched by group. */
  flush(): void {
    if (this.#isClosed) return;
    const wanting = this.#wanting;
    this.#wanting = [];
    const groups: Group[] = [];
    for (const queue of wanting) {
      queue.isWanting = false;
      const group = queue.isResting ? undefined : this.#routes.lineUp(queue);
      if (group !== undefined && !groups.includes(group)) groups.push(group);
    }
    for (const group of groups) if (!group.isPausing) this.#sendTo(group);
    // Flush the controller last, because routing the queues may have added a query for it.
    this.#controller.flush();
  }

  /** Ends all pending requests with `closed` and stops sending. */
  close(): void {
    this.#isClosed = true;
    this.#controller.close();
    for (const request of this.#open()) endClosed(request);
  }

  // ---- sending

  #want(queue: ShardQueue): void {
    if (queue.isWanting || !queue.hasWork) return;
    queue.isWanting = true;
    this.#wanting.push(queue);
    this.#host.wantFlush();
  }

  #sendTo(group: Group): void {
    const now = this.#host.now();
    const queues = this.#routes.linedUp(group);
    const [reads, writes]: [ShardBatch[], ShardBatch[]] = [[], []];
    if (group.reads.mayLeave(group.gathered(true))) {
      for (const queue of queues) queue.takeReads(reads);
    }
    if (group.writes.mayLeave(group.gathered(false))) {
      for (const queue of queues) queue.takeWrites(writes, now, this.#settings.sessionTtlMicros);
    }
    this.#send(group, reads, now);
    this.#send(group, writes, now);
  }

  /** Sends the parts in as few messages as the size limit allows. */
  #send(group: Group, parts: ShardBatch[], now: Micros): void {
    while (parts.length > 0) {
      let [count, sizeBytes] = [0, 0];
      for (const part of parts) {
        sizeBytes += part.sizeBytes;
        if (count > 0 && sizeBytes > BATCH_BYTES_MAX) break;
        count++;
      }
      const message = new GroupMessage(this.#sender, group, parts.splice(0, count), now);
      group.out = [...group.out, message];
      group.batchPolicyOf(message.isRead).sent(message.count);
      this.#host.send(message);
    }
  }

  // ---- replies

  #answered(message: GroupMessage, from: Address, payload: Uint8Array): void {
    const answer = answerIn(payload);
    if (answer?.status !== 'done') {
      const leader = qualifiedBySender(from, answer?.leader ?? null);
      this.#missed(message, { asked: message.to, isRefusal: answer !== undefined, leader });
      return;
    }
    if (!this.#remove(message)) return;
    const { group, isRead, count, sentAt } = message;
    group.route = afterAnswer(group.route, from);
    group.isPausing = false;
    const traffic = group.batchPolicyOf(isRead);
    const waitMicros = traffic.answered(count, group.gathered(isRead), this.#host.now() - sentAt);
    if (waitMicros > 0) {
      this.#host.pause(traffic, waitMicros, () => {
        traffic.waited();
        this.#reopen(group);
      });
    }
    this.#reopen(group);
    let at = 0;
    for (const part of message.parts) this.#handleResult(part, answer.results[at++], sentAt);
  }

  /** Handles the group's result for one part. */
  #handleResult(part: ShardBatch, result: CommandResult, sentAt: Micros): void {
    const { requests, queue } = part;
    const answer = result === undefined ? undefined : answerIn(result);
    if (answer?.status === 'done') finish(part, answer.results, sentAt);
    else if (answer?.status === 'expired') {
      if (queue.session === part.session) queue.session = undefined;
      // A duplicate may have been executed before the session expired.
      for (const it of requests) it.end({ ok: false, error: 'expired', isUnknown: true });
    } else {
      // The network can duplicate a message, so one copy may be rejected and another executed.
      this.#again(part, answer === undefined || part.kind === 'plain');
      if (answer?.status === 'misrouted') {
        this.follow(queue, answer.leader);
        this.#backOff(queue);
      }
    }
    this.#want(queue);
  }

  // ---- failures

  /** Handles a rejection or timeout: tries the next replica, and backs off after trying all. */
  #missed(message: GroupMessage, miss: Miss): void {
    if (this.#isClosed) return;
    const { group } = message;
    const isRoundOver = !group.isPausing && endsRound(group.route, miss);
    // Switch replicas even if no request is waiting. Otherwise a client with short timeouts would
    // never find the leader.
    group.route = afterMiss(group.route, miss);
    this.#takeBack(message);
    if (!isRoundOver) return;
    group.isPausing = true;
    this.#host.pause(group, pauseMicros(group.route, this.#settings), () => {
      group.isPausing = false;
      this.#reopen(group);
    });
    this.#routes.doubt(group);
  }

  /** Requeues all messages in flight to a group, since its shards may have moved. */
  #recall({ out }: Group): void {
    for (const message of out) this.#takeBack(message);
  }

  /** Stops waiting for a message and requeues its parts. It may already have been executed. */
  #takeBack(message: GroupMessage): void {
    if (!this.#remove(message)) return;
    const { group, isRead, count, parts } = message;
    group.batchPolicyOf(isRead).unanswered(count);
    for (const part of parts) {
      this.#again(part, true);
      this.#want(part.queue);
    }
    this.#reopen(group);
  }

  #again(part: ShardBatch, isInDoubt: boolean): void {
    for (const request of part.requests) {
      request.isUnknown ||= isInDoubt;
      // The callback of an earlier part of this reply may have closed the client.
      if (this.#isClosed) endClosed(request);
    }
    part.queue.hold(part);
  }

  /** Follows a redirect. The simulator overrides this to inject bugs. */
  protected follow(queue: ShardQueue, hint: string | null): void {
    this.#routes.follow(queue, hint, this.#host.now());
  }

  /** Backs off exponentially after a `misrouted` reply. */
  #backOff(queue: ShardQueue): void {
    // All parts in flight are rejected together, so count them as one miss.
    if (queue.isResting) return;
    queue.isResting = true;
    const { pauseMicrosMin, pauseMicrosMax } = this.#settings;
    const doublings = Math.min(20, Math.floor(queue.misses++ / MISSES_PER_DOUBLING));
    this.#host.pause(queue, Math.min(pauseMicrosMax, pauseMicrosMin * 2 ** doublings), () => {
      queue.isResting = false;
      this.#want(queue);
    });
  }

  /** Removes a message from those in flight. Returns false if it was already removed. */
  #remove(message: GroupMessage): boolean {
    const { group } = message;
    if (!group.out.includes(message)) return false;
    group.out = group.out.filter((it) => it !== message);
    // A session keeps its last requests. Unlink the message so other shards' parts can be freed.
    for (const part of message.parts) part.message = undefined;
    return true;
  }

  /** Schedules the queues that are waiting for this group for the next flush. */
  #reopen({ waiting }: Group): void {
    for (const queue of waiting) this.#want(queue);
  }

  /** All pending requests, whether in flight or queued. */
  #open(): readonly ShardRequest[] {
    const { groups, queues } = this.#routes;
    const parts = groups.flatMap(({ out }) => out).flatMap(({ parts }) => parts);
    const all = [...parts, ...queues].flatMap(({ requests }) => requests);
    return all.filter(({ isOver }) => !isOver);
  }
}

function finish(part: ShardBatch, results: readonly CommandResult[], sentAt: Micros): void {
  const { queue, session, requests } = part;
  queue.misses = 0;
  if (part.kind === 'open') queue.opened(new ClientSession(decodeSession(results[0]), sentAt));
  if (session !== undefined) session.usedAt = Math.max(session.usedAt, sentAt);
  let at = 0;
  for (const request of requests) {
    const result = results[at++];
    if (result === undefined) request.end({ ok: false, error: 'expired', isUnknown: true });
    else request.end({ ok: true, result, isRepeated: request.isUnknown });
  }
}

function endClosed(request: ShardRequest): void {
  request.end({ ok: false, error: 'closed', isUnknown: request.part !== undefined });
}
