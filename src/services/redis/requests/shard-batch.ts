/**
 * The requests that one run sends to one shard. They are sent in order as one pipeline. If the
 * shard answers only some of them, the rest are sent again.
 */
import { briefBytes } from '../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../actors/codec/fields.js';
import type { Done } from '../../../../actors/rsm/requests.js';
import {
  encodePipeline,
  IN_PORTIONS,
  ON_ALL_SHARDS,
  type Pipelined,
  repliesIn,
} from '../store/pipeline.js';
import { longIn } from '../store/reply.js';
import { LongRead } from './long-read.js';
import { errorOf, type Store } from './store.js';

/** An encoded reply, or the error text if the store did not answer. */
export type Replied = Uint8Array | string;

export class ShardBatch {
  readonly shard: number;
  readonly #isOnAllShards: boolean;
  #isRefused: boolean | undefined;
  /** The requests that have not been answered yet. */
  #requests: Pipelined[] = [];
  /** The replies received so far. Those from `#next` onwards have not been taken yet. */
  #replies: Uint8Array[] = [];
  #next = 0;
  /** If set, the error that answers all remaining requests. */
  #error: string | undefined;
  /** The chunked read of the first reply that is a large value. `#longAt` is its index. */
  #long: LongRead | undefined;
  #longAt = -1;
  /**
   * The number of remaining requests up to and including the last write. If it is 0, the remaining
   * requests are all reads and can bypass the log.
   */
  #untilWritten = 0;

  /**
   * With `isOnAllShards`, the requests execute on all shards, and `shard` only selects the group.
   */
  constructor(shard: number, isOnAllShards = false) {
    this.shard = shard;
    this.#isOnAllShards = isOnAllShards;
  }

  /** True if the group refused a cross-shard batch. Undefined until it has answered. */
  get isRefused(): boolean | undefined {
    return this.#isRefused;
  }

  /** The memory held by a large value that is partly read. */
  get heldBytes(): number {
    return this.#long?.sizeBytes ?? 0;
  }

  /** True if there is more to send to the store. */
  get isOpen(): boolean {
    if (this.#error !== undefined) return false;
    return this.#long !== undefined || this.#requests.length > 0;
  }

  get hasReply(): boolean {
    if (this.#error !== undefined) return true;
    return this.#next < this.#replies.length && this.#next !== this.#longAt;
  }

  /** Adds a request. Must not be called after `send`. */
  add(request: Pipelined, isRead: boolean): void {
    this.#requests.push(request);
    if (!isRead) this.#untilWritten = this.#requests.length;
  }

  /** Sends the open requests and calls `done` exactly once. Returns a cancel function. */
  send(store: Store, done: () => void): () => void {
    const long = this.#long;
    const kind = long !== undefined || this.#untilWritten === 0 ? 'read' : 'once';
    const bytes = this.#encode(
      long === undefined ? this.#requests : [long.request],
      kind === 'once',
    );
    const answered: Done = (outcome) => {
      if (!outcome.ok) {
        this.#long = undefined;
        this.#error = errorOf(store, kind, outcome);
      } else if (long === undefined) this.#answered(outcome.result);
      else this.#readLong(long, outcome.result);
      done();
    };
    const request = store.client.ask(kind, bytes, answered, this.shard, store.timeout);
    return () => store.client.giveUp(request);
  }

  /** Returns the next reply, or undefined if it has not been received yet. */
  take(): Replied | undefined {
    if (this.#next === this.#longAt) return this.#error;
    const reply = this.#replies[this.#next];
    if (reply === undefined) return this.#error;
    this.#next++;
    return reply;
  }

  #findLong(from: number): void {
    this.#long = undefined;
    this.#longAt = -1;
    for (let at = from; at < this.#replies.length; at++) {
      const value = longIn(this.#replies[at] as Uint8Array);
      if (value === undefined) continue;
      this.#long = new LongRead(value);
      this.#longAt = at;
      return;
    }
  }

  #readLong(long: LongRead, result: Uint8Array): void {
    const reply = long.answered(result);
    if (reply === undefined) return;
    this.#replies[this.#longAt] = reply;
    this.#findLong(this.#longAt + 1);
  }

  /** Encodes the requests after their markers. */
  #encode(requests: readonly Pipelined[], isWrite: boolean): Uint8Array {
    const all: Pipelined[] = this.#isOnAllShards ? [ON_ALL_SHARDS] : [];
    if (isWrite) all.push(IN_PORTIONS);
    all.push(...requests);
    return encodePipeline(all, briefBytes);
  }

  /** Handles an answer. It may cover only the first requests, or none if it is a refusal. */
  #answered(result: Uint8Array): void {
    const replies = repliesIn(result);
    if (replies.length > this.#requests.length) {
      throw new MalformedMessage('an answer has more replies than requests');
    }
    this.#isRefused = this.#isOnAllShards && replies.length === 0;
    this.#untilWritten = Math.max(0, this.#untilWritten - replies.length);
    this.#requests = this.#requests.slice(replies.length);
    const isTaken = this.#next === this.#replies.length;
    this.#replies = isTaken ? replies : [...this.#replies.slice(this.#next), ...replies];
    this.#next = 0;
    this.#findLong(0);
  }
}
