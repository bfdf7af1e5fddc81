/**
 * A client of the sharded store, in whichever thread its user is: this file says which group has a
 * shard, what is sent there, and what happens when the answer is another one, or none.
 *
 * All that is asked of a group's shards within a turn leaves as one message, is one entry of the
 * group's log, and comes back as one message. The group's client (`actors/rsm/client.ts`) finds the
 * leader and asks again until there is an answer. A shard that is elsewhere by then is followed:
 * its session moves with it, so what is sent again to the next group is known there, and executed
 * once (J15).
 */
import {
  type GroupId,
  NOBODY,
  type Shard,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import { MalformedMessage } from '../codec/fields.js';
import type { Address, Micros } from '../ports.js';
import { RsmClient, type RsmClientHost } from '../rsm/client.js';
import {
  ClientSession,
  type Done,
  type Outcome,
  type Request,
  type RequestKind,
} from '../rsm/requests.js';
import {
  type BatchAnswer,
  COMMAND_BYTES_MAX,
  type CommandResult,
  decodeAnswer,
  decodeSession,
  SHARD_COMMAND_BYTES_MAX,
} from '../rsm/wire.js';
import { elsewhereIn } from './group-commands.js';
import {
  type Group,
  type GroupMessage,
  type Part,
  ShardQueue,
  ShardRequest,
} from './shard-queue.js';
import { StoreMap } from './store-map.js';
import { Traffic } from './traffic.js';

export interface ShardedClientSettings {
  readonly controllers: readonly Address[];
  readonly sessionTtlMicros: number;
  readonly pauseMicrosMin: Micros;
  readonly pauseMicrosMax: Micros;
  /** The controller is asked again after this, while somebody waits for a shard. */
  readonly refreshMicros: Micros;
}

export interface ShardedClientHost {
  now(): Micros;
  /** As `RsmClientHost.request`; `client` is to be told how it ended. */
  request(client: RsmClient, ...request: Parameters<RsmClientHost['request']>): void;
  /** Calls `over` after that time; replaces what was to be called for the same one before. */
  pause(whose: object, delayMicros: Micros, over: () => void): void;
  /** Something waits for a `flush()`. */
  wantFlush(): void;
}

/** So long a client waits where a shard is to come before it looks for it elsewhere again. */
const DUE_MICROS: Micros = 200_000;
/** A client that is sent away waits twice as long after so many times. */
const MISSES_PER_DOUBLING = 4;

export class ShardedClient {
  readonly #settings: ShardedClientSettings;
  readonly #host: ShardedClientHost;
  readonly #controller: RsmClient;
  readonly #map: StoreMap;
  /** By shard. */
  readonly #queues = new Map<Shard, ShardQueue>();
  readonly #groups = new Map<GroupId, Group>();
  /** Groups of which all have been asked in vain. */
  readonly #silent = new Set<GroupId>();
  /** The queues that have something to send. */
  #wanting: ShardQueue[] = [];
  #isClosed = false;

  constructor(settings: ShardedClientSettings, host: ShardedClientHost) {
    this.#settings = settings;
    this.#host = host;
    this.#controller = this.#clientOf(settings.controllers, {
      wantFlush: () => host.wantFlush(),
    });
    this.#map = new StoreMap({
      controller: this.#controller,
      pause: (over) => host.pause(this, settings.refreshMicros, over),
      learned: () => this.#relocate(),
      isWanted: () => [...this.#queues.values()].some((queue) => queue.isLost && queue.hasWork),
    });
  }

  /** The newest configuration that it knows. */
  get configuration(): ShardConfiguration | undefined {
    return this.#map.configuration;
  }

  /** Asks; `done` is called once. */
  ask(shard: Shard, kind: RequestKind, bytes: Uint8Array, done: Done): ShardRequest {
    const request = new ShardRequest(shard, kind, bytes, done);
    const isTooLarge = bytes.length > COMMAND_BYTES_MAX;
    if (this.#isClosed || isTooLarge) {
      request.end({ ok: false, error: isTooLarge ? 'tooLarge' : 'closed', isUnknown: false });
      return request;
    }
    const queue = this.#queueOf(shard);
    queue.add(request);
    this.#want(queue);
    return request;
  }

  /** Whoever asked waits no longer. What was sent may still be executed. */
  giveUp(request: ShardRequest): void {
    const { part } = request;
    request.end({ ok: false, error: 'timeout', isUnknown: part !== undefined });
    if (part?.isOver !== true || part.asked === undefined) return;
    part.message?.group.client.giveUp(part.asked);
  }

  /** The controller has other replicas. */
  readdress(controllers: readonly Address[]): void {
    this.#controller.moveTo(controllers);
  }

  /** Asks the controller. */
  askController(kind: RequestKind, bytes: Uint8Array, done: Done): Request {
    return this.#controller.ask(kind, bytes, done);
  }

  giveUpController(request: Request): void {
    this.#controller.giveUp(request);
  }

  /** Sends what was asked since the last time: to each group a message with all of it. */
  flush(): void {
    if (this.#isClosed) return;
    const wanting = this.#wanting;
    this.#wanting = [];
    const asked = new Set<Group>();
    for (const queue of wanting) {
      queue.isWanting = false;
      if (queue.isResting) continue;
      const group = this.#groups.get(queue.gid);
      if (group === undefined) {
        queue.forgetOver();
        this.#map.refresh();
      } else {
        group.waiting.add(queue);
        asked.add(group);
      }
    }
    for (const group of asked) this.#sendTo(group);
    // Last: it may have become necessary to ask where a shard is.
    this.#controller.flush();
  }

  /** Everybody who waits is told `closed`; nothing is sent any more. */
  close(): void {
    this.#isClosed = true;
    this.#controller.close();
    for (const { client } of this.#groups.values()) client.close();
    for (const queue of this.#queues.values()) {
      for (const request of queue.takeAll()) {
        request.end({ ok: false, error: 'closed', isUnknown: request.part !== undefined });
      }
    }
  }

  // ---- what was asked together of one shard

  #sendTo(group: Group): void {
    const { client, reads, writes, waiting } = group;
    const queues = [...waiting].filter((queue) => {
      return !queue.isResting && this.#groups.get(queue.gid) === group;
    });
    waiting.clear();
    const now = this.#host.now();
    const { sessionTtlMicros: ttl } = this.#settings;
    if (reads.mayLeave(gathered(queues, true))) {
      const parts = queues.flatMap((queue) => queue.takeReads());
      this.#send(group, true, parts);
    }
    if (writes.mayLeave(gathered(queues, false))) {
      const parts = queues.flatMap((queue) => queue.takeWrites(now, ttl));
      this.#send(group, false, parts);
    }
    client.flush();
    for (const queue of queues) if (queue.hasWork) waiting.add(queue);
  }

  #send(group: Group, isRead: boolean, parts: readonly Part[]): void {
    if (parts.length === 0) return;
    const count = parts.reduce((sum, { requests }) => sum + requests.length, 0);
    const sentAt = this.#host.now();
    const message: GroupMessage = { group, isRead, count, sentAt, left: parts.length };
    (isRead ? group.reads : group.writes).sent(count);
    for (const part of parts) {
      part.message = message;
      part.asked = group.client.ask(isRead ? 'read' : 'plain', part.encode(), (outcome) => {
        this.#answered(part, outcome);
      });
    }
  }

  /** With its last part a message has been answered: what was gathered meanwhile may leave. */
  #partEnded({ message }: Part): void {
    if (message === undefined || --message.left > 0) return;
    const { group, isRead, count, sentAt } = message;
    const traffic = isRead ? group.reads : group.writes;
    const waiting = gathered([...group.waiting], isRead);
    const waitMicros = traffic.answered(count, waiting, this.#host.now() - sentAt);
    const look = (): void => {
      for (const queue of group.waiting) this.#want(queue);
    };
    look();
    if (waitMicros === 0) return;
    this.#host.pause(traffic, waitMicros, () => {
      traffic.waited();
      look();
    });
  }

  #answered(part: Part, outcome: Outcome): void {
    const { requests, queue } = part;
    part.asked = undefined;
    this.#partEnded(part);
    const answer = outcome.ok ? answerIn(outcome.result) : undefined;
    const isDone = answer?.status === 'done';
    // The network may double a message, one copy be refused and one be executed.
    const isInDoubt = part.kind === 'plain' && !isDone;
    if (isInDoubt || (outcome.ok ? outcome.isRepeated : outcome.isUnknown)) {
      for (const request of requests) request.isUnknown = true;
    }
    if (isDone) this.#finish(part, answer.results);
    else if (answer?.status === 'expired') {
      // Another copy may have been executed before the session was forgotten.
      for (const it of requests) it.end({ ok: false, error: 'expired', isUnknown: true });
      if (queue.session === part.session) queue.session = undefined;
    } else if (!outcome.ok && outcome.error === 'closed') {
      for (const it of requests) it.end({ ok: false, error: 'closed', isUnknown: true });
    } else {
      queue.hold(part);
      if (answer?.status === 'misrouted') {
        this.follow(queue, answer.leader);
        this.#rest(queue);
      }
    }
    if (queue.hasWork) this.#want(queue);
  }

  #finish({ queue, kind, session, requests, message }: Part, results: readonly CommandResult[]) {
    const sentAt = message?.sentAt ?? 0;
    queue.misses = 0;
    if (kind === 'open') queue.opened(new ClientSession(decodeSession(results[0]), sentAt));
    if (session !== undefined) session.usedAt = Math.max(session.usedAt, sentAt);
    for (const [at, request] of requests.entries()) {
      const result = results[at];
      if (result === undefined) request.end({ ok: false, error: 'expired', isUnknown: true });
      else request.end({ ok: true, result, isRepeated: request.isUnknown });
    }
  }

  // ---- where shards are

  #queueOf(shard: Shard): ShardQueue {
    const known = this.#queues.get(shard);
    if (known !== undefined) return known;
    const queue = new ShardQueue(shard);
    this.#queues.set(shard, queue);
    this.#locate(queue);
    return queue;
  }

  #want(queue: ShardQueue): void {
    if (queue.isWanting) return;
    queue.isWanting = true;
    this.#wanting.push(queue);
    this.#host.wantFlush();
  }

  /** Nobody there can do it: it asks again after a while that grows. */
  #rest(queue: ShardQueue): void {
    // All that was under way comes back at once, and counts as one.
    if (queue.isResting) return;
    queue.isResting = true;
    const { pauseMicrosMin, pauseMicrosMax } = this.#settings;
    const doublings = Math.min(20, Math.floor(queue.misses++ / MISSES_PER_DOUBLING));
    this.#host.pause(queue, Math.min(pauseMicrosMax, pauseMicrosMin * 2 ** doublings), () => {
      queue.isResting = false;
      if (queue.hasWork) this.#want(queue);
    });
  }

  /** The group does not have the shard; `hint` says who may. A seam for the simulator. */
  protected follow(queue: ShardQueue, hint: string | null): void {
    const now = this.#host.now();
    const { gid, isNew } = elsewhereIn(hint) ?? { gid: NOBODY, isNew: false };
    // Its old owner has just sent it here: the last of it is on its way.
    if (gid !== NOBODY && !isNew && now < queue.dueUntil) return;
    if (this.#groupOf(gid) === undefined) {
      queue.isLost = true;
      this.#map.refresh();
    } else {
      queue.isLost = false;
      queue.dueUntil = isNew ? now + DUE_MICROS : 0;
      queue.gid = gid;
    }
  }

  /** By the newest configuration that is known. */
  #locate(queue: ShardQueue): void {
    const gid = this.#map.ownerOf(queue.shard);
    queue.isLost = this.#groupOf(gid) === undefined;
    queue.gid = queue.isLost ? NOBODY : gid;
  }

  /** Undefined: nobody knows its replicas. */
  #groupOf(gid: GroupId): Group | undefined {
    const known = this.#groups.get(gid);
    const nodes = known === undefined ? this.#map.nodesOf(gid) : undefined;
    if (nodes === undefined) return known;
    const client = this.#clientOf(nodes, {
      wantFlush: () => {},
      // Its members may be others, or the shards elsewhere.
      pausing: () => {
        this.#silent.add(gid);
        this.#map.refresh();
      },
    });
    const group: Group = {
      client,
      reads: new Traffic(),
      writes: new Traffic(),
      waiting: new Set(),
    };
    this.#groups.set(gid, group);
    return group;
  }

  #clientOf(
    nodes: readonly Address[],
    hear: { readonly wantFlush: () => void; readonly pausing?: () => void },
  ): RsmClient {
    const { sessionTtlMicros, pauseMicrosMin, pauseMicrosMax } = this.#settings;
    const pauses = { pauseMicrosMin, pauseMicrosMax };
    const client: RsmClient = new RsmClient(
      { nodes, sessionTtlMicros, ...pauses, commandBytesMax: SHARD_COMMAND_BYTES_MAX },
      {
        now: () => this.#host.now(),
        request: (...request) => this.#host.request(client, ...request),
        pause: (delayMicros) => {
          this.#host.pause(client, delayMicros, () => client.pauseOver());
          hear.pausing?.();
        },
        wantFlush: hear.wantFlush,
      },
    );
    return client;
  }

  /** A shard is served where it was until its new owner has it, and there one is told. */
  #relocate(): void {
    const gone = new Set([...this.#groups.keys()].filter((gid) => !this.#isThere(gid)));
    for (const queue of this.#queues.values()) {
      if (!queue.isLost && !gone.has(queue.gid)) continue;
      this.#locate(queue);
      if (queue.hasWork) this.#want(queue);
    }
    this.#silent.clear();
    for (const [gid, { client }] of this.#groups) {
      const nodes = this.#map.nodesOf(gid);
      if (nodes !== undefined) client.moveTo(nodes);
      else this.#groups.delete(gid);
      // What it was asked is asked where the shards are now, which may have left it long ago.
      if (gone.has(gid)) client.giveUpAll();
    }
  }

  #isThere(gid: GroupId): boolean {
    return !this.#silent.has(gid) && this.#map.nodesOf(gid) !== undefined;
  }
}

function gathered(queues: readonly ShardQueue[], isRead: boolean): number {
  return queues.reduce((sum, queue) => sum + queue.countOf(isRead), 0);
}

/** Undefined: no replica of this version has sent it. */
function answerIn(result: Uint8Array): BatchAnswer | undefined {
  try {
    return decodeAnswer(result);
  } catch (error) {
    if (error instanceof MalformedMessage) return undefined;
    throw error;
  }
}
