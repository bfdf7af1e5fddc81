/**
 * A pipeline holds consecutive requests of one connection in a single log command or query. They
 * are executed in order, without interleaving, and answered together. Because they form one
 * command, a retry after a leader change cannot reorder them.
 */
import { ByteReader, ByteWriter, briefBytes } from '../../../actors/codec/bytes.js';
import type { RestoreSink } from '../../../actors/raft/backlog.js';
import type {
  ApplyContext,
  MemoryUse,
  ReadContext,
  StateMachine,
  Whole,
} from '../../../actors/rsm/state-machine.js';
import type { Databases } from './databases.js';
import type { RedisMachine } from './redis-machine.js';
import { bulkReplyBytes, encodeReply, isLongValue, type Reply, writeBulkReply } from './reply.js';
import { type Command, commandBytes, writeCommand } from './request.js';
import { WholeStore } from './whole-store.js';

const LENGTH_BYTES = 4;

/**
 * Execution stops once the replies exceed this size, and the sender resubmits the remaining
 * requests. This applies to every query, and to commands that start with `IN_PORTIONS`.
 */
const REPLY_BYTES_MAX = 1024 * 1024;

/**
 * A marker that allows a command to stop early at `REPLY_BYTES_MAX`. Without the marker, all
 * requests are executed. Entries in older logs rely on that behavior.
 */
export const IN_PORTIONS = new Uint8Array(0);

/**
 * A marker, always first, that runs the requests on all shards instead of one. If the group does
 * not own all shards, nothing is executed and the result is empty.
 */
export const ON_ALL_SHARDS = Uint8Array.of(1);

/** An encoded request (see `request.ts`), or a command that is yet to be encoded. */
export type Pipelined = Uint8Array | Command;

export function encodePipeline(requests: readonly Pipelined[]): Uint8Array {
  let sizeBytes = 0;
  for (const request of requests) sizeBytes += pipelinedBytes(request);
  const writer = new ByteWriter(sizeBytes);
  writePipeline(writer, requests);
  return writer.finish();
}

/** Like `encodePipeline`, but appends to a writer. */
export function writePipeline(writer: ByteWriter, requests: readonly Pipelined[]): void {
  for (const request of requests) {
    if (request instanceof Uint8Array) writer.bytes(request);
    else writeCommand(writer.u32(commandBytes(request)), request);
  }
}

/** Returns the encoded size of a request within a pipeline. */
export function pipelinedBytes(request: Pipelined): number {
  if (request instanceof Uint8Array) return LENGTH_BYTES + request.length;
  return LENGTH_BYTES + commandBytes(request);
}

/** Returns a view of the pipeline without its first `count` requests. */
export function skipRequests(pipeline: Uint8Array, count: number): Uint8Array {
  const reader = new ByteReader(pipeline);
  for (let left = count; left > 0; left--) reader.bytes();
  return reader.rest();
}

/** Splits a result into views of its replies. There may be fewer replies than requests. */
export function repliesIn(result: Uint8Array): Uint8Array[] {
  const reader = new ByteReader(result);
  const replies: Uint8Array[] = [];
  while (!reader.isAtEnd) replies.push(reader.bytes());
  return replies;
}

/** A reply to a query. A bulk string stays unencoded, to avoid copying it twice. */
interface Answered {
  readonly bytes: Uint8Array;
  readonly isValue: boolean;
  /** The encoded size. */
  readonly sizeBytes: number;
}

function answeredBy(reply: Reply): Answered {
  if (reply instanceof Uint8Array) {
    return { bytes: reply, isValue: true, sizeBytes: bulkReplyBytes(reply) };
  }
  const bytes = encodeReply(reply);
  return { bytes, isValue: false, sizeBytes: bytes.length };
}

function packed(parts: readonly Uint8Array[]): Uint8Array {
  let sizeBytes = 0;
  for (const part of parts) sizeBytes += LENGTH_BYTES + part.length;
  const writer = new ByteWriter(sizeBytes);
  for (const part of parts) writer.bytes(part);
  return writer.finish();
}

const NOTHING = new Uint8Array(0);

/** Returns true for a marker. Markers are shorter than any request. */
export function isMark({ length }: Uint8Array): boolean {
  return length <= ON_ALL_SHARDS.length;
}

/** The length is enough to identify this marker. */
function isOnAllShards({ length }: Uint8Array): boolean {
  return length === ON_ALL_SHARDS.length;
}

/** The state machine of a shard. It executes pipelines on a `RedisMachine`. */
export class PipelineMachine implements StateMachine {
  readonly #machine: RedisMachine;
  readonly #replyBytesMax: number;
  /** The shard machines from which `#store` was built, used as a cache key. */
  #whole: Whole | undefined;
  #store: WholeStore | undefined;

  /** `replyBytesMax` must be the same on all replicas of a group. */
  constructor(machine: RedisMachine, replyBytesMax = REPLY_BYTES_MAX) {
    this.#machine = machine;
    this.#replyBytesMax = replyBytesMax;
  }

  apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    const reader = new ByteReader(command);
    const replies: Uint8Array[] = [];
    let roomBytes = Number.POSITIVE_INFINITY;
    let within: Databases | undefined;
    while (!reader.isAtEnd && roomBytes >= 0) {
      const request = reader.bytes();
      if (request.length === 0 && replies.length === 0) roomBytes = this.#replyBytesMax;
      else if (isOnAllShards(request)) {
        within = this.#storeOf(context.whole);
        if (within === undefined) return NOTHING;
      } else {
        const reply = this.#machine.apply(request, context, within);
        replies.push(reply);
        roomBytes -= LENGTH_BYTES + reply.length;
      }
    }
    return packed(replies);
  }

  read(query: Uint8Array, context: ReadContext): Uint8Array | undefined {
    const reader = new ByteReader(query);
    // Collect the replies first, so that each value is copied only once, into the result.
    const replies: Answered[] = [];
    let sizeBytes = 0;
    let within: Databases | undefined;
    while (!reader.isAtEnd && sizeBytes <= this.#replyBytesMax) {
      const request = reader.bytes();
      if (isOnAllShards(request)) {
        within = this.#storeOf(context.whole);
        if (within === undefined) return NOTHING;
        continue;
      }
      const reply = this.#machine.ask(request, context, within);
      if (reply === undefined) return undefined;
      const answered = answeredBy(reply);
      replies.push(answered);
      sizeBytes += LENGTH_BYTES + answered.sizeBytes;
      // Stop at a large value. The server may have to read the value again, and the replies that
      // follow it must not reflect an older state.
      if (!answered.isValue && isLongValue(answered.bytes)) break;
    }
    const writer = new ByteWriter(briefBytes(sizeBytes));
    for (const { bytes, sizeBytes: length, isValue } of replies) {
      writer.u32(length);
      if (isValue) writeBulkReply(writer, bytes);
      else writer.raw(bytes);
    }
    return writer.finish();
  }

  #storeOf(whole: Whole | undefined): Databases | undefined {
    if (whole === undefined || whole === this.#whole) return whole && this.#store;
    this.#whole = whole;
    this.#store = new WholeStore(
      whole.map((machine) => (machine as PipelineMachine).#machine.databases),
    );
    return this.#store;
  }

  dueMicros(): number | undefined {
    return this.#machine.dueMicros();
  }

  advance(context: ApplyContext): void {
    this.#machine.advance(context);
  }

  memoryUse(): MemoryUse {
    return this.#machine.memoryUse();
  }

  snapshot(): Iterable<Uint8Array> {
    return this.#machine.snapshot();
  }

  beginRestore(): RestoreSink {
    return this.#machine.beginRestore();
  }

  restore(bytes: Uint8Array): void {
    this.#machine.restore(bytes);
  }
}
