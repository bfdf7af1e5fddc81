/**
 * The requests that a connection sent one after the other, as one command of the log or one query:
 * they are executed in their order with nothing between them, and answered together. A copy of the
 * command that is sent again to another leader cannot overtake what stands behind it.
 */
import { ByteReader, ByteWriter, briefBytes } from '../codec/bytes.js';
import type { RestoreSink } from '../raft/paced-service.js';
import type {
  ApplyContext,
  MemoryUse,
  ReadContext,
  StateMachine,
  Whole,
} from '../rsm/state-machine.js';
import type { Databases } from './databases.js';
import type { RedisMachine } from './redis-machine.js';
import { bulkReplyBytes, encodeReply, isLongValue, type Reply, writeBulkReply } from './reply.js';
import { type Command, commandBytes, writeCommand } from './request.js';
import { WholeStore } from './whole-store.js';

const LENGTH_BYTES = 4;

/**
 * The rest of the requests is left when the replies have more bytes than that: always those of a
 * query, and those of a command that begins with `IN_PORTIONS`.
 */
const REPLY_BYTES_MAX = 1024 * 1024;

/**
 * Before the requests of a command: what comes after long replies is not executed, and is to be
 * sent again. Without it all are, as logs of earlier versions need it.
 */
export const IN_PORTIONS = new Uint8Array(0);

/**
 * Before all others: the requests are on the whole store, and not on the keys of one shard. If the
 * group does not have all shards for itself nothing is executed, and there is no reply at all.
 */
export const ON_ALL_SHARDS = Uint8Array.of(1);

/** A request that is encoded already (`request.ts`), or a command that is not. */
export type Pipelined = Uint8Array | Command;

export function encodePipeline(requests: readonly Pipelined[]): Uint8Array {
  let sizeBytes = 0;
  for (const request of requests) sizeBytes += pipelinedBytes(request);
  const writer = new ByteWriter(sizeBytes);
  writePipeline(writer, requests);
  return writer.finish();
}

/** What `encodePipeline` gives, behind what is there. */
export function writePipeline(writer: ByteWriter, requests: readonly Pipelined[]): void {
  for (const request of requests) {
    if (request instanceof Uint8Array) writer.bytes(request);
    else writeCommand(writer.u32(commandBytes(request)), request);
  }
}

/** What a request takes in a pipeline. */
export function pipelinedBytes(request: Pipelined): number {
  if (request instanceof Uint8Array) return LENGTH_BYTES + request.length;
  return LENGTH_BYTES + commandBytes(request);
}

/** The pipeline without its first requests, as a view. */
export function skipRequests(pipeline: Uint8Array, count: number): Uint8Array {
  const reader = new ByteReader(pipeline);
  for (let left = count; left > 0; left--) reader.bytes();
  return reader.rest();
}

/** One reply for each request (`reply.ts`), as views; there may be fewer, see `IN_PORTIONS`. */
export function repliesIn(result: Uint8Array): Uint8Array[] {
  const reader = new ByteReader(result);
  const replies: Uint8Array[] = [];
  while (!reader.isAtEnd) replies.push(reader.bytes());
  return replies;
}

/** A reply that is not encoded if it is a value, which may be long. */
interface Answered {
  readonly bytes: Uint8Array;
  readonly isValue: boolean;
  /** Once it is encoded. */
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

/** Whether it is one of those that stand before the requests, which are longer. */
export function isMark({ length }: Uint8Array): boolean {
  return length <= ON_ALL_SHARDS.length;
}

/** Nothing else has that length. */
function isOnAllShards({ length }: Uint8Array): boolean {
  return length === ON_ALL_SHARDS.length;
}

/** Executes pipelines on a state machine of single requests. */
export class PipelineMachine implements StateMachine {
  readonly #machine: RedisMachine;
  readonly #replyBytesMax: number;
  /** The machines that it was made of. */
  #whole: Whole | undefined;
  #store: WholeStore | undefined;

  /** All replicas of a group must be given the same. */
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
    // A value is copied once, to where it leaves from.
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
      // It may be read anew, and what stands behind it must not be older then.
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
