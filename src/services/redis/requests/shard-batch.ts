/**
 * The requests that one run sends to one shard. They are sent in order as one pipeline. If the
 * shard answers only some of them, the rest are sent again.
 */
import { ByteWriter, briefBytes } from '../../../../actors/codec/bytes.js';
import type { Done } from '../../../../actors/rsm/requests.js';
import {
  encodePipeline,
  IN_PORTIONS,
  ON_ALL_SHARDS,
  type Pipelined,
  pipelinedBytes,
  repliesIn,
  skipRequests,
  writePipeline,
} from '../store/pipeline.js';
import { longIn } from '../store/reply.js';
import { LongRead } from './long-read.js';
import { errorOf, type Store } from './store.js';

/** An encoded reply, or the error text if the store did not answer. */
export type Replied = Uint8Array | string;

const NOTHING = new Uint8Array(0);

export class ShardBatch {
  readonly shard: number;
  readonly #isOnAllShards: boolean;
  #isRefused: boolean | undefined;
  /** The requests that have not been sent yet. */
  #requests: Pipelined[] = [];
  #sizeBytes = 0;
  /** The encoded requests that were sent but not answered. */
  #pipeline: Uint8Array = NOTHING;
  #askedCount = 0;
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
    if (this.#long !== undefined) return true;
    return this.#requests.length > 0 || this.#pipeline.length > 0;
  }

  get hasReply(): boolean {
    if (this.#error !== undefined) return true;
    return this.#next < this.#replies.length && this.#next !== this.#longAt;
  }

  /** Adds a request. Must not be called after `send`. */
  add(request: Pipelined, isRead: boolean): void {
    this.#requests.push(request);
    this.#sizeBytes += pipelinedBytes(request);
    if (!isRead) this.#untilWritten = this.#requests.length;
  }

  /** Sends the open requests and calls `done` exactly once. Returns a cancel function. */
  send(store: Store, done: () => void): () => void {
    const long = this.#long;
    if (long === undefined && this.#requests.length > 0) this.#encode();
    const marks = this.#isOnAllShards ? READING_ALL : READING;
    const bytes = long === undefined ? this.#pipeline : encodePipeline([...marks, long.request]);
    const kind = long !== undefined || this.#untilWritten === 0 ? 'read' : 'once';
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

  /** Returns the markers that precede the requests in the pipeline. */
  #marks(): readonly Uint8Array[] {
    if (this.#isOnAllShards) return this.#untilWritten > 0 ? WRITING_ALL : READING_ALL;
    return this.#untilWritten > 0 ? WRITING : READING;
  }

  #encode(): void {
    const marks = this.#marks();
    const writer = new ByteWriter(briefBytes(this.#sizeBytes + bytesOfMarks(marks)));
    for (const mark of marks) writer.bytes(mark);
    writePipeline(writer, this.#requests);
    this.#pipeline = writer.finish();
    this.#askedCount = this.#requests.length;
    this.#requests = [];
  }

  /** Handles an answer. It may cover only the first requests, or none if it is a refusal. */
  #answered(result: Uint8Array): void {
    const replies = repliesIn(result);
    this.#isRefused = this.#isOnAllShards && replies.length === 0;
    const answeredCount = replies.length + this.#marks().length;
    this.#untilWritten = Math.max(0, this.#untilWritten - replies.length);
    this.#askedCount -= replies.length;
    const isAll = this.#askedCount === 0;
    this.#pipeline = isAll
      ? NOTHING
      : marked(this.#marks(), skipRequests(this.#pipeline, answeredCount));
    const isTaken = this.#next === this.#replies.length;
    this.#replies = isTaken ? replies : [...this.#replies.slice(this.#next), ...replies];
    this.#next = 0;
    this.#findLong(0);
  }
}

const READING: readonly Uint8Array[] = [];
const WRITING = [IN_PORTIONS];
const READING_ALL = [ON_ALL_SHARDS];
const WRITING_ALL = [ON_ALL_SHARDS, IN_PORTIONS];

function bytesOfMarks(marks: readonly Uint8Array[]): number {
  let sizeBytes = 0;
  for (const mark of marks) sizeBytes += pipelinedBytes(mark);
  return sizeBytes;
}

/** Prepends the markers to an encoded pipeline. */
function marked(marks: readonly Uint8Array[], pipeline: Uint8Array): Uint8Array {
  if (marks.length === 0) return pipeline;
  const writer = new ByteWriter(bytesOfMarks(marks) + pipeline.length);
  for (const mark of marks) writer.bytes(mark);
  return writer.raw(pipeline).finish();
}
