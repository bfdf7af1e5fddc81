/**
 * A run is a batch of pipelined commands from one connection. It keeps their replies in order,
 * whether they are produced locally or by the store.
 *
 * If one group owns all shards, the whole run goes to that group as one request. Otherwise each
 * shard receives its own commands, and the shards work in parallel. A request with only reads is a
 * query and bypasses the log. A request with any write goes through the log as a whole, so its
 * reads see the writes before them.
 */

import { limit } from '../../../../machines/limits.js';
import type { ClientState } from '../clients/client-state.js';
import { NOT_EXECUTED, OrderedReply } from '../clients/deferred-reply.js';
import { RUN_BYTES_MAX, RUN_COMMANDS_MAX, RUN_SHARDS_MAX } from '../protocol/limits.js';
import type { ProtocolVersion, ReplyWriter } from '../protocol/reply-writer.js';
import { NO_ROOM } from '../store/errors.js';
import { decodeReply, type ErrorReply, isError, type Reply } from '../store/reply.js';
import { type Replied, ShardBatch } from './shard-batch.js';
import type { Store } from './store.js';
import { type AnyRequest, isRequest, SpreadRequest, StoreRequest } from './store-request.js';

/** The size limit of a run. It leaves ample space for headers within one log command. */
const ROOM_BYTES = limit('redis.runCapacityBytes', 6 * 1024 * 1024, [16, 512]);

type Audience = Pick<ClientState, 'version' | 'muted'>;
type Item = Reply | OrderedReply | AnyRequest;

export class Run {
  /** The commands whose replies have not been written yet, in order. */
  #items: Item[] = [];
  /** The run affects other clients, so it must complete even if this client disconnects. */
  #hasSideEffects = false;
  #sizeBytes = 0;
  /** All requests so far target one shard. In this common case `#only` is built incrementally. */
  #isPlain = true;
  /** If the run is split by shard, the number of items that have been assigned to a shard. */
  #partedCount = 0;
  /** The run must be split by shard, because no single group can execute all of it. */
  #isSplitByShard = false;
  /** The batch for each shard, if the run is split. */
  #parts: Map<number, ShardBatch> | undefined;
  /** The single batch that holds all requests, if the run is not split. */
  #only: ShardBatch | undefined;

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  /** True if some requests still have to be sent to the store. */
  get isAsking(): boolean {
    if (this.#only !== undefined) return this.#only.isOpen;
    return this.#openParts().length > 0 || this.#items.some(isRequest);
  }

  /** The memory held by large values that are partly read. */
  get heldBytes(): number {
    if (this.#only !== undefined) return this.#only.heldBytes;
    return this.#openParts().reduce((sum, { heldBytes }) => sum + heldBytes, 0);
  }

  get hasSideEffects(): boolean {
    return this.#hasSideEffects;
  }

  get isFull(): boolean {
    return this.#items.length >= RUN_COMMANDS_MAX() || this.#sizeBytes >= RUN_BYTES_MAX();
  }

  /** Returns true if the request fits into this run. */
  takes(request: AnyRequest): boolean {
    return this.#sizeBytes === 0 || this.#sizeBytes + request.sizeBytes < ROOM_BYTES();
  }

  reply(reply: Reply | OrderedReply): void {
    if (reply instanceof OrderedReply) this.#hasSideEffects = true;
    this.#items.push(reply);
  }

  ask(request: AnyRequest): void {
    this.#items.push(request);
    this.#sizeBytes += request.sizeBytes;
    if (request instanceof StoreRequest && request.hasSideEffects) this.#hasSideEffects = true;
    if (!this.#isPlain) return;
    if (request instanceof StoreRequest && request.fallback === undefined) {
      this.#only ??= new ShardBatch(request.shard);
      if (this.#only.shard === request.shard) {
        this.#only.add(request.request, request.isRead);
        return;
      }
    }
    this.#isPlain = false;
    this.#only = undefined;
  }

  /** Sends the open requests and calls `done` when all are answered. Returns a cancel function. */
  send(store: Store, done: () => void): () => void {
    if (this.#only === undefined && this.#openParts().length === 0) this.#divide(store);
    const only = this.#only;
    if (only !== undefined) {
      return only.send(store, () => {
        if (!this.#isPlain) this.#handleCrossShardAnswer(store, only);
        done();
      });
    }
    const parts = this.#openParts();
    let left = parts.length;
    if (left === 0) done();
    const giveUps = parts.map((part) => {
      return part.send(store, () => {
        if (--left === 0) done();
      });
    });
    return () => {
      for (const giveUp of giveUps) giveUp();
    };
  }

  /**
   * Writes replies up to the first one that is missing, and keeps the remaining items. Throws
   * `MalformedMessage` if an answer of the store cannot be decoded.
   */
  write(writer: ReplyWriter, client: Audience): void {
    const { version } = client;
    const items = this.#items;
    let at = 0;
    for (; at < items.length; at++) {
      const item = items[at] as Item;
      const { sizeBytes } = writer;
      if (item instanceof OrderedReply) {
        // The command executes only now, because it may change subscriptions or publish.
        const reply = item.make();
        if (item === NOT_EXECUTED) writer.writeNullArray(version);
        else writer.write(reply, version);
        if (isPush(reply)) continue;
      } else if (!isRequest(item)) writer.write(item, version);
      else if (this.#only === undefined && at >= this.#partedCount) break;
      else if (item instanceof SpreadRequest) {
        if (!this.#writeSpread(writer, version, item)) break;
      } else {
        const replied = (this.#only ?? this.#parts?.get(item.shard))?.take();
        if (replied === undefined) break;
        writeFinished(writer, version, item, replied);
      }
      if (client.muted > 0) {
        client.muted--;
        writer.cutTo(sizeBytes);
      }
    }
    this.#items = at === items.length ? [] : items.slice(at);
    this.#partedCount = Math.max(0, this.#partedCount - at);
  }

  #writeSpread(writer: ReplyWriter, version: ProtocolVersion, request: SpreadRequest): boolean {
    const parts = request.parts.map(({ shard }) => this.#parts?.get(shard));
    if (!parts.every((part) => part?.hasReply === true)) return false;
    const replied = parts.map((part) => part?.take() as Replied);
    writer.write(combineShardReplies(request, replied), version);
    return true;
  }

  /** Assigns the remaining requests to one cross-shard batch, or else to one batch per shard. */
  #divide(store: Store): void {
    const requests = this.#items.filter(isRequest);
    const isWhole = requests.every((it) => it instanceof StoreRequest) && !this.#isSplitByShard;
    if (isWhole && store.crossShard.mayTry(requests.some((it) => it.isWhole))) {
      const only = new ShardBatch((requests[0] as StoreRequest).shard, true);
      for (const { request, isRead } of requests) only.add(request, isRead);
      this.#only = only;
      return;
    }
    this.#isSplitByShard = true;
    this.#parts = new Map();
    for (const [at, item] of this.#items.entries()) {
      if (this.#parts.size >= RUN_SHARDS_MAX()) return;
      const own = item instanceof StoreRequest ? (item.fallback?.() ?? item) : item;
      this.#items[at] = own;
      this.#partedCount = at + 1;
      if (own instanceof SpreadRequest) {
        for (const { shard, bytes } of own.parts) this.#partOf(shard).add(bytes, own.isRead);
      } else if (own instanceof StoreRequest) {
        this.#partOf(own.shard).add(own.request, own.isRead);
      }
    }
  }

  /** Handles the answer to a cross-shard batch. If it was refused, nothing was executed. */
  #handleCrossShardAnswer(store: Store, { isRefused }: ShardBatch): void {
    if (isRefused !== undefined) store.crossShard.record(isRefused);
    if (isRefused !== true) return;
    this.#isSplitByShard = true;
    this.#only = undefined;
  }

  #partOf(shard: number): ShardBatch {
    this.#parts ??= new Map();
    const known = this.#parts.get(shard);
    if (known !== undefined) return known;
    const part = new ShardBatch(shard);
    this.#parts.set(shard, part);
    return part;
  }

  #openParts(): readonly ShardBatch[] {
    if (this.#parts === undefined) return [];
    return [...this.#parts.values()].filter(({ isOpen }) => isOpen);
  }
}

/** Detects push messages. Unlike replies, they are sent even after `CLIENT REPLY OFF`. */
function isPush(reply: Reply): boolean {
  return typeof reply === 'object' && reply !== null && 'pushes' in reply;
}

function writeFinished(
  writer: ReplyWriter,
  version: ProtocolVersion,
  { finish, isTransaction }: StoreRequest,
  replied: Replied,
): void {
  if (typeof replied === 'string') {
    writer.write({ error: replied }, version);
    return;
  }
  const given = decodeReply(replied);
  const reply = finish === undefined ? given : finish(given);
  if (reply === null && isTransaction) writer.writeNullArray(version);
  else writer.write(reply, version);
}

/**
 * Combines the replies of several shards. A write that only some shards executed must not return
 * `TRYAGAIN`, which promises that the command had no effect.
 */
function combineShardReplies({ isRead, join }: SpreadRequest, replied: readonly Replied[]): Reply {
  const failed = replied.filter((it) => typeof it === 'string');
  if (failed[0] !== undefined) {
    const isDefinite = isRead || failed.length === replied.length;
    const unknown = failed.find((it) => !it.startsWith('TRYAGAIN'));
    return { error: unknown ?? (isDefinite ? failed[0] : PARTLY_DONE) };
  }
  const replies = replied.map((it) => decodeReply(it as Uint8Array));
  const error = replies.find(isError);
  if (error === undefined) return join(replies);
  // Each group decides for itself whether it is full.
  const isPartly = !isRead && isShortageError(error) && !replies.every(isError);
  return isPartly ? PARTLY_FULL : error;
}

const PARTLY_DONE = 'ERR Not all shards answered; the command has taken effect on some of its keys';
const PARTLY_FULL = {
  error:
    'ERR Some shards lack memory or disk space; the command has taken effect on the others: ' +
    'free space, and repeat the command',
};

function isShortageError({ error }: ErrorReply): boolean {
  return error === NO_ROOM.memory.error || error === NO_ROOM.disk.error;
}
