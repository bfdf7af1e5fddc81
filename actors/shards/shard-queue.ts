/**
 * A client's state for one shard: the group to send to, the queued requests, and the session.
 * Requests that are sent together form a _part_, which the group handles as one command or query.
 */
import { type GroupId, NO_GROUP, type Shard } from '../../machines/shards/configuration.js';
import type { ByteWriter } from '../codec/bytes.js';
import type { Micros } from '../ports.js';
import {
  type ClientSession,
  type Done,
  openAmong,
  Request,
  type RequestKind,
  takeBatch,
} from '../rsm/requests.js';
import {
  BATCH_HEAD_BYTES,
  COMMAND_HEAD_BYTES,
  encodeOpenSession,
  HEAD_BYTES,
  QUERY_HEAD_BYTES,
  writeBatchHead,
  writeCommandHead,
} from '../rsm/wire.js';
import { SHARD_HEAD_BYTES, writeAskHead, writeOperateHead } from './group-commands.js';
import type { GroupMessage } from './group-message.js';

/** A request's timeout. Requests can share one, and it may grow while they are in flight. */
export interface TimeLimit {
  readonly micros: Micros;
}

/** A caller's request to a shard. */
export class ShardRequest extends Request {
  readonly shard: Shard;
  /** The part that the request was sent in; undefined until it is sent. */
  part: ShardBatch | undefined;
  askedAt: Micros = 0;
  limit: TimeLimit | undefined;

  constructor(shard: Shard, kind: RequestKind, bytes: Uint8Array, done: Done) {
    super(kind, bytes, done);
    this.shard = shard;
  }
}

/** A batch for one shard. It is resent to the shard's current owner until answered or abandoned. */
export class ShardBatch {
  readonly queue: ShardQueue;
  readonly kind: RequestKind | 'open';
  readonly session: ClientSession | undefined;
  /** In the order of their results. */
  requests: readonly ShardRequest[];
  /** The message that carries this part, while it is in flight. */
  message: GroupMessage | undefined;

  constructor(
    queue: ShardQueue,
    kind: RequestKind | 'open',
    session?: ClientSession,
    requests: readonly ShardRequest[] = [],
  ) {
    this.queue = queue;
    this.kind = kind;
    this.session = session;
    this.requests = requests;
  }

  get isRead(): boolean {
    return this.kind === 'read';
  }

  /** Whether all of its requests have ended. */
  get isOver(): boolean {
    return this.kind !== 'open' && this.requests.every(({ isOver }) => isOver);
  }

  /** The number of bytes that `write` produces. */
  get sizeBytes(): number {
    if (this.kind === 'open') return SHARD_HEAD_BYTES + HEAD_BYTES;
    const headBytes = this.isRead ? QUERY_HEAD_BYTES : COMMAND_HEAD_BYTES;
    let sizeBytes = SHARD_HEAD_BYTES + (this.isRead ? 0 : BATCH_HEAD_BYTES);
    for (const { bytes } of this.requests) sizeBytes += headBytes + bytes.length;
    return sizeBytes;
  }

  /** Encodes the part as a command or query of the group. */
  write(writer: ByteWriter): void {
    const { kind, session, queue, requests } = this;
    if (kind === 'read') {
      writeAskHead(writer, queue.shard);
      for (const { bytes } of requests) writer.bytes(bytes);
      return;
    }
    writeOperateHead(writer, queue.shard);
    if (kind === 'open') {
      writer.raw(encodeOpenSession());
      return;
    }
    const first = session?.first ?? 0;
    writeBatchHead(writer, session?.id ?? 0, first);
    for (const { sequence, bytes } of requests) {
      writeCommandHead(writer, sequence - first, bytes.length).raw(bytes);
    }
  }
}

export class ShardQueue {
  readonly shard: Shard;
  /** The group to send to. */
  gid: GroupId = NO_GROUP;
  /** The shard's owner is unknown, so the client must ask the controller. */
  isLost = true;
  /**
   * Until this time, the client expects the shard to arrive at `gid` and ignores redirects to the
   * old owner.
   */
  dueUntil: Micros = 0;
  /** The queue is backing off after a `misrouted` reply. */
  isResting = false;
  /** The number of consecutive `misrouted` replies. */
  misses = 0;
  /** The queue is scheduled for the next flush. */
  isWanting = false;
  session: ClientSession | undefined;
  #isOpening = false;
  /** Requests that have not been sent yet. */
  #waiting: Record<RequestKind, ShardRequest[]> = { once: [], plain: [], read: [] };
  /** Parts that must be resent. */
  #again: ShardBatch[] = [];
  /** An upper bound on the abandoned requests that are still queued. */
  #givenUpCount = 0;

  constructor(shard: Shard) {
    this.shard = shard;
  }

  get hasWork(): boolean {
    const { once, plain, read } = this.#waiting;
    return once.length + plain.length + read.length + this.#again.length > 0;
  }

  /** All queued requests, possibly including some that have ended. */
  get requests(): readonly ShardRequest[] {
    const { once, plain, read } = this.#waiting;
    return [...this.#again.flatMap(({ requests }) => requests), ...once, ...plain, ...read];
  }

  /** The approximate number of queries (or commands) waiting to be sent. */
  countOf(isRead: boolean): number {
    const { once, plain, read } = this.#waiting;
    let count = isRead ? read.length : once.length + plain.length;
    for (const part of this.#again) if (part.isRead === isRead) count += 1 + part.requests.length;
    return count;
  }

  add(request: ShardRequest): void {
    this.#waiting[request.kind].push(request);
  }

  /** Queues a part to be resent. */
  hold(part: ShardBatch): void {
    if (!part.isOver) this.#again.push(part);
  }

  /**
   * Counts an abandoned request. To bound memory, abandoned requests are purged once they make up
   * half of the queue.
   */
  gaveUp(): void {
    if (2 * ++this.#givenUpCount < this.countOf(true) + this.countOf(false)) return;
    this.#givenUpCount = 0;
    const { once, plain, read } = this.#waiting;
    const isOpen = ({ isOver }: { readonly isOver: boolean }): boolean => !isOver;
    this.#waiting = {
      once: once.filter(isOpen),
      plain: plain.filter(isOpen),
      read: read.filter(isOpen),
    };
    this.#again = this.#again.filter(isOpen);
  }

  /** Moves the queued queries into `parts`. */
  takeReads(parts: ShardBatch[]): void {
    this.#takeAgain(true, parts);
    this.#gather('read', undefined, parts);
  }

  /**
   * Moves the queued commands into `parts`. A `once` command is moved only if there is a session
   * and its window has space.
   */
  takeWrites(parts: ShardBatch[], now: Micros, sessionTtlMicros: number): void {
    this.#takeAgain(false, parts);
    this.#gather('plain', undefined, parts);
    if (this.#waiting.once.length === 0) return;
    if (this.session?.isOld(now, sessionTtlMicros) === true) this.session = undefined;
    if (this.session !== undefined) this.#gather('once', this.session, parts);
    else if (!this.#isOpening) {
      this.#isOpening = true;
      parts.push(new ShardBatch(this, 'open'));
    }
  }

  opened(session: ClientSession): void {
    this.#isOpening = false;
    this.session = session;
  }

  #takeAgain(isRead: boolean, parts: ShardBatch[]): void {
    if (this.#again.length === 0) return;
    const all = this.#again.filter(({ isOver }) => !isOver);
    this.#again = all.filter((part) => part.isRead !== isRead);
    for (const part of all.filter((it) => it.isRead === isRead)) {
      part.requests = openAmong(part.requests);
      parts.push(part);
    }
  }

  #gather(kind: RequestKind, session: ClientSession | undefined, parts: ShardBatch[]): void {
    while (this.#waiting[kind].length > 0) {
      const [requests, rest] = takeBatch(this.#waiting[kind], session);
      this.#waiting[kind] = rest;
      if (requests.length === 0) return;
      const part = new ShardBatch(this, kind, session, requests);
      for (const request of requests) {
        request.part = part;
        session?.number(request);
      }
      parts.push(part);
    }
  }
}
