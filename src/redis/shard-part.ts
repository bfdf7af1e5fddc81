/** What one run asks of one shard: in order, in one go, and again for what was left unanswered. */
import { ByteWriter, briefBytes } from '../../actors/codec/bytes.js';
import {
  encodePipeline,
  IN_PORTIONS,
  ON_ALL_SHARDS,
  type Pipelined,
  pipelinedBytes,
  repliesIn,
  skipRequests,
  writePipeline,
} from '../../actors/redis/pipeline.js';
import { longIn } from '../../actors/redis/reply.js';
import { LongRead } from './long-read.js';
import type { Answer, StoreLink } from './store-link.js';

/** A reply as bytes, or the words of an error for what the store could not answer. */
export type Replied = Uint8Array | string;

const NOTHING = new Uint8Array(0);

export class ShardPart {
  readonly shard: number;
  readonly #isOnAllShards: boolean;
  #isRefused: boolean | undefined;
  /** What has not been asked yet. */
  #requests: Pipelined[] = [];
  #sizeBytes = 0;
  /** What has been asked and not been answered. */
  #pipeline: Uint8Array = NOTHING;
  #askedCount = 0;
  /** The replies to the requests before those, from `#next` on. */
  #replies: Uint8Array[] = [];
  #next = 0;
  /** The answer to all that is left. */
  #error: string | undefined;
  /** The first of the replies that is a long value, which is being read. */
  #long: LongRead | undefined;
  #longAt = -1;
  /** Requests that are left up to the last one that writes. 0: a query does. */
  #untilWritten = 0;

  /** `isOnAllShards`: the shard is asked for all. */
  constructor(shard: number, isOnAllShards = false) {
    this.shard = shard;
    this.#isOnAllShards = isOnAllShards;
  }

  /** It was asked for all shards, in vain; undefined: it has not answered. */
  get isRefused(): boolean | undefined {
    return this.#isRefused;
  }

  /** A long value that it has in part. */
  get heldBytes(): number {
    return this.#long?.sizeBytes ?? 0;
  }

  /** There is something to ask. */
  get isOpen(): boolean {
    if (this.#error !== undefined) return false;
    if (this.#long !== undefined) return true;
    return this.#requests.length > 0 || this.#pipeline.length > 0;
  }

  get hasReply(): boolean {
    if (this.#error !== undefined) return true;
    return this.#next < this.#replies.length && this.#next !== this.#longAt;
  }

  /** Not after `send`. */
  add(request: Pipelined, isRead: boolean): void {
    this.#requests.push(request);
    this.#sizeBytes += pipelinedBytes(request);
    if (!isRead) this.#untilWritten = this.#requests.length;
  }

  /** `done` is called once. Returns how to wait no longer. */
  send(store: StoreLink, done: () => void): () => void {
    const long = this.#long;
    if (long !== undefined) {
      const marks = this.#isOnAllShards ? READING_ALL : READING;
      const query = encodePipeline([...marks, long.request]);
      return store.ask(this.shard, 'read', query, (answer) => {
        this.#readLong(long, answer);
        done();
      });
    }
    if (this.#requests.length > 0) this.#encode();
    const kind = this.#untilWritten === 0 ? 'read' : 'write';
    return store.ask(this.shard, kind, this.#pipeline, (answer) => {
      this.#answered(answer);
      done();
    });
  }

  /** The next reply; undefined: it must be asked for. */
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

  #readLong(long: LongRead, answer: Answer): void {
    if ('error' in answer) {
      this.#long = undefined;
      this.#error = answer.error;
      return;
    }
    const reply = long.answered(answer.result);
    if (reply === undefined) return;
    this.#replies[this.#longAt] = reply;
    this.#findLong(this.#longAt + 1);
  }

  /** What stands before the requests. */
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

  /** There may be fewer replies than requests; none if it is refused. */
  #answered(answer: Answer): void {
    if ('error' in answer) {
      this.#error = answer.error;
      return;
    }
    const replies = repliesIn(answer.result);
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

/** With the marks before it. */
function marked(marks: readonly Uint8Array[], pipeline: Uint8Array): Uint8Array {
  if (marks.length === 0) return pipeline;
  const writer = new ByteWriter(bytesOfMarks(marks) + pipeline.length);
  for (const mark of marks) writer.bytes(mark);
  return writer.raw(pipeline).finish();
}
