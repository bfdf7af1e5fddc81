/**
 * A shard as one client sees it: which group it asks, what waits to be sent there, and its session,
 * which moves with the shard. What it asks together is a _part_: one command or one query of the
 * group, of which a turn has one for each shard.
 */
import { type GroupId, NOBODY, type Shard } from '../../machines/shards/configuration.js';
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

/** How long a request may take. Many may share one, and it may grow while they are under way. */
export interface TimeLimit {
  readonly micros: Micros;
}

/** What somebody asked of a shard, from then until its outcome. */
export class ShardRequest extends Request {
  readonly shard: Shard;
  /** What it was sent in. */
  part: Part | undefined;
  askedAt: Micros = 0;
  limit: TimeLimit | undefined;

  constructor(shard: Shard, kind: RequestKind, bytes: Uint8Array, done: Done) {
    super(kind, bytes, done);
    this.shard = shard;
  }
}

/** Sent, and sent again where the shard is then, until it is answered or nobody waits for it. */
export class Part {
  readonly queue: ShardQueue;
  readonly kind: RequestKind | 'open';
  readonly session: ClientSession | undefined;
  /** In the order of their results. */
  requests: readonly ShardRequest[];
  /** What it is out in. */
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

  /** Nobody waits for it. */
  get isOver(): boolean {
    return this.kind !== 'open' && this.requests.every(({ isOver }) => isOver);
  }

  /** What `write` writes. */
  get sizeBytes(): number {
    if (this.kind === 'open') return SHARD_HEAD_BYTES + HEAD_BYTES;
    const headBytes = this.isRead ? QUERY_HEAD_BYTES : COMMAND_HEAD_BYTES;
    let sizeBytes = SHARD_HEAD_BYTES + (this.isRead ? 0 : BATCH_HEAD_BYTES);
    for (const { bytes } of this.requests) sizeBytes += headBytes + bytes.length;
    return sizeBytes;
  }

  /** The command or the query of the group. */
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
  /** The group that it asks. */
  gid: GroupId = NOBODY;
  /** Nobody there has the shard, as far as one can tell: the controller is asked. */
  isLost = true;
  /** Until then the shard is expected at the group that it asks. */
  dueUntil: Micros = 0;
  /** It was sent away, and waits before it asks again. */
  isResting = false;
  /** How often in a row it was sent away. */
  misses = 0;
  /** A flush will look at it. */
  isWanting = false;
  session: ClientSession | undefined;
  #isOpening = false;
  /** Asked, and never sent. */
  #waiting: Record<RequestKind, ShardRequest[]> = { once: [], plain: [], read: [] };
  /** Sent in vain. */
  #again: Part[] = [];
  /** At most so many of all those are over. */
  #givenUpCount = 0;

  constructor(shard: Shard) {
    this.shard = shard;
  }

  get hasWork(): boolean {
    const { once, plain, read } = this.#waiting;
    return once.length + plain.length + read.length + this.#again.length > 0;
  }

  /** All that waits, and some that is over. */
  get requests(): readonly ShardRequest[] {
    const { once, plain, read } = this.#waiting;
    return [...this.#again.flatMap(({ requests }) => requests), ...once, ...plain, ...read];
  }

  /** How much there is to be sent. */
  countOf(isRead: boolean): number {
    const { once, plain, read } = this.#waiting;
    let count = isRead ? read.length : once.length + plain.length;
    for (const part of this.#again) if (part.isRead === isRead) count += 1 + part.requests.length;
    return count;
  }

  add(request: ShardRequest): void {
    this.#waiting[request.kind].push(request);
  }

  /** It is to be sent again. */
  hold(part: Part): void {
    if (!part.isOver) this.#again.push(part);
  }

  /** One of its requests was given up: those are not kept for a group that may never come. */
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

  /** Adds its queries to `parts`, to be sent now. */
  takeReads(parts: Part[]): void {
    this.#takeAgain(true, parts);
    this.#gather('read', undefined, parts);
  }

  /** Its commands. They wait for a session, and for room in its window. */
  takeWrites(parts: Part[], now: Micros, sessionTtlMicros: number): void {
    this.#takeAgain(false, parts);
    this.#gather('plain', undefined, parts);
    if (this.#waiting.once.length === 0) return;
    if (this.session?.isOld(now, sessionTtlMicros) === true) this.session = undefined;
    if (this.session !== undefined) this.#gather('once', this.session, parts);
    else if (!this.#isOpening) {
      this.#isOpening = true;
      parts.push(new Part(this, 'open'));
    }
  }

  opened(session: ClientSession): void {
    this.#isOpening = false;
    this.session = session;
  }

  #takeAgain(isRead: boolean, parts: Part[]): void {
    if (this.#again.length === 0) return;
    const all = this.#again.filter(({ isOver }) => !isOver);
    this.#again = all.filter((part) => part.isRead !== isRead);
    for (const part of all.filter((it) => it.isRead === isRead)) {
      part.requests = openAmong(part.requests);
      parts.push(part);
    }
  }

  #gather(kind: RequestKind, session: ClientSession | undefined, parts: Part[]): void {
    while (this.#waiting[kind].length > 0) {
      const [requests, rest] = takeBatch(this.#waiting[kind], session);
      this.#waiting[kind] = rest;
      if (requests.length === 0) return;
      const part = new Part(this, kind, session, requests);
      for (const request of requests) {
        request.part = part;
        session?.number(request);
      }
      parts.push(part);
    }
  }
}
