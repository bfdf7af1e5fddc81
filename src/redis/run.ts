/**
 * Commands of one connection that are executed together, and their replies in their order: those
 * that were there at once, and those that the store gives.
 *
 * If one group has all shards, it is asked for all commands in their order, in one go. Otherwise
 * each shard is asked for its part of them, all shards at the same time. What only reads goes the
 * way of reads; if one command writes, all that is asked in that go is one command of the log, in
 * which reads see the writes before them.
 */
import { decodeReply, isError, type Reply } from '../../actors/redis/reply.js';
import type { ClientState } from './client-state.js';
import { InTurn, NOT_EXECUTED } from './later.js';
import { RUN_BYTES_MAX, RUN_COMMANDS_MAX, RUN_SHARDS_MAX } from './limits.js';
import type { ProtocolVersion, ReplyWriter } from './reply-writer.js';
import { type Replied, ShardPart } from './shard-part.js';
import type { StoreLink } from './store-link.js';
import { type AnyRequest, isRequest, SpreadRequest, StoreRequest } from './store-request.js';

/** A run and its head fit into a command of the log, with room to spare. */
const ROOM_BYTES = 6 * 1024 * 1024;

type Audience = Pick<ClientState, 'version' | 'muted'>;
type Item = Reply | InTurn | AnyRequest;

export class Run {
  /** Those before them have been written. */
  #items: Item[] = [];
  /** Somebody else hears of it, whether or not the client is still there. */
  #isHeard = false;
  #sizeBytes = 0;
  /** All is asked of one shard, as most runs are: the part is made as requests come. */
  #isPlain = true;
  /** So many items are in parts, if it is not plain. */
  #partedCount = 0;
  /** The group that has the shards does not have them all for itself. */
  #isApart = false;
  /** By shard, if it is not plain. */
  #parts: Map<number, ShardPart> | undefined;
  /** What asks for all items. */
  #only: ShardPart | undefined;

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  /** The store has to be asked, for the first time or for what it left unanswered. */
  get isAsking(): boolean {
    if (this.#only !== undefined) return this.#only.isOpen;
    return this.#openParts().length > 0 || this.#items.some(isRequest);
  }

  /** Long values that it has in part. */
  get heldBytes(): number {
    if (this.#only !== undefined) return this.#only.heldBytes;
    return this.#openParts().reduce((sum, { heldBytes }) => sum + heldBytes, 0);
  }

  get isHeard(): boolean {
    return this.#isHeard;
  }

  get isFull(): boolean {
    return this.#items.length >= RUN_COMMANDS_MAX || this.#sizeBytes >= RUN_BYTES_MAX;
  }

  /** Whether it may be asked together with what is there. */
  takes(request: AnyRequest): boolean {
    return this.#sizeBytes === 0 || this.#sizeBytes + request.sizeBytes < ROOM_BYTES;
  }

  reply(reply: Reply | InTurn): void {
    if (reply instanceof InTurn) this.#isHeard = true;
    this.#items.push(reply);
  }

  ask(request: AnyRequest): void {
    this.#items.push(request);
    this.#sizeBytes += request.sizeBytes;
    if (request instanceof StoreRequest && request.isHeard) this.#isHeard = true;
    if (!this.#isPlain) return;
    if (request instanceof StoreRequest && request.apart === undefined) {
      this.#only ??= new ShardPart(request.shard);
      if (this.#only.shard === request.shard) {
        this.#only.add(request.request, request.isRead);
        return;
      }
    }
    this.#isPlain = false;
    this.#only = undefined;
  }

  /** `done` is called once, when all have answered. Returns how to wait no longer. */
  send(store: StoreLink, done: () => void): () => void {
    if (this.#only === undefined && this.#openParts().length === 0) this.#divide(store);
    const only = this.#only;
    if (only !== undefined) {
      return only.send(store, () => {
        if (!this.#isPlain) this.#hear(store, only);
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
   * Writes the replies up to the first that is not there; the rest stays. Throws `MalformedMessage`
   * on an answer that is none.
   */
  write(writer: ReplyWriter, client: Audience): void {
    const { version } = client;
    const items = this.#items;
    let at = 0;
    for (; at < items.length; at++) {
      const item = items[at] as Item;
      const { sizeBytes } = writer;
      if (item instanceof InTurn) {
        // What it says may change to whom, and how.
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
    writer.write(joined(request, replied), version);
    return true;
  }

  /** Who is asked for what is left: the group for all of it, or each shard for its part. */
  #divide(store: StoreLink): void {
    const requests = this.#items.filter(isRequest);
    const isWhole = requests.every((it) => it instanceof StoreRequest) && !this.#isApart;
    if (isWhole && store.mayAskWhole(requests.some((it) => it.isWhole))) {
      const only = new ShardPart((requests[0] as StoreRequest).shard, true);
      for (const { request, isRead } of requests) only.add(request, isRead);
      this.#only = only;
      return;
    }
    this.#isApart = true;
    this.#parts = new Map();
    for (const [at, item] of this.#items.entries()) {
      if (this.#parts.size >= RUN_SHARDS_MAX) return;
      const own = item instanceof StoreRequest ? (item.apart?.() ?? item) : item;
      this.#items[at] = own;
      this.#partedCount = at + 1;
      if (own instanceof SpreadRequest) {
        for (const { shard, bytes } of own.parts) this.#partOf(shard).add(bytes, own.isRead);
      } else if (own instanceof StoreRequest) {
        this.#partOf(own.shard).add(own.request, own.isRead);
      }
    }
  }

  /** A group that does not have all shards for itself has executed nothing. */
  #hear(store: StoreLink, { isRefused }: ShardPart): void {
    if (isRefused !== undefined) store.heardOfWhole(isRefused);
    if (isRefused !== true) return;
    this.#isApart = true;
    this.#only = undefined;
  }

  #partOf(shard: number): ShardPart {
    this.#parts ??= new Map();
    const known = this.#parts.get(shard);
    if (known !== undefined) return known;
    const part = new ShardPart(shard);
    this.#parts.set(shard, part);
    return part;
  }

  #openParts(): readonly ShardPart[] {
    if (this.#parts === undefined) return [];
    return [...this.#parts.values()].filter(({ isOpen }) => isOpen);
  }
}

/** It is no answer: who wants none hears it nevertheless. */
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

/** What did not answer may have done its part or not; what did answer has. */
function joined({ isRead, join }: SpreadRequest, replied: readonly Replied[]): Reply {
  const failed = replied.filter((it) => typeof it === 'string');
  if (failed[0] !== undefined) {
    const isDefinite = isRead || failed.length === replied.length;
    const unknown = failed.find((it) => !it.startsWith('TRYAGAIN'));
    return { error: unknown ?? (isDefinite ? failed[0] : PARTLY_DONE) };
  }
  const replies = replied.map((it) => decodeReply(it as Uint8Array));
  return replies.find(isError) ?? join(replies);
}

const PARTLY_DONE = 'ERR Not all shards answered; the command has taken effect on some of its keys';
