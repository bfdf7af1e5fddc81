/**
 * A pipeline holds consecutive requests of one connection in a single log command or query. They
 * are executed in order, without interleaving, and answered together. Because they form one
 * command, a retry after a leader change cannot reorder them.
 *
 * A replica stops after 1 MB of replies, and the server resubmits the rest. Other clients' commands
 * may run in between, but never inside a transaction.
 */
import { ByteReader, ByteWriter, briefBytes } from '../../../../actors/codec/bytes.js';
import { limit } from '../../../../machines/limits.js';
import { bulkReplyBytes, encodeReply, type Reply, writeBulkReply } from './reply.js';
import { type Command, commandBytes, writeCommand } from './request.js';

export const LENGTH_BYTES = 4;

/**
 * Execution stops once the replies exceed this size, and the sender resubmits the remaining
 * requests. This applies to every query, and to commands that start with `IN_PORTIONS`.
 */
export const REPLY_BYTES_MAX = limit('redis.pipelineReplyBytes', 1024 * 1024, [1, 256]);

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

export function encodePipeline(
  requests: readonly Pipelined[],
  allocate?: typeof briefBytes,
): Uint8Array {
  let sizeBytes = 0;
  for (const request of requests) sizeBytes += pipelinedBytes(request);
  const writer = new ByteWriter(allocate?.(sizeBytes) ?? sizeBytes);
  for (const request of requests) {
    if (request instanceof Uint8Array) writer.bytes(request);
    else writeCommand(writer.u32(commandBytes(request)), request);
  }
  return writer.finish();
}

/** Returns the encoded size of a request within a pipeline. */
export function pipelinedBytes(request: Pipelined): number {
  if (request instanceof Uint8Array) return LENGTH_BYTES + request.length;
  return LENGTH_BYTES + commandBytes(request);
}

/** Splits a result into views of its replies. There may be fewer replies than requests. */
export function repliesIn(result: Uint8Array): Uint8Array[] {
  const reader = new ByteReader(result);
  const replies: Uint8Array[] = [];
  while (!reader.isAtEnd) replies.push(reader.bytes());
  return replies;
}

/** A reply to a query. A bulk string stays unencoded, to avoid copying it twice. */
export interface Answered {
  readonly bytes: Uint8Array;
  readonly isValue: boolean;
  /** The encoded size. */
  readonly sizeBytes: number;
}

export function answeredBy(reply: Reply): Answered {
  if (reply instanceof Uint8Array) {
    return { bytes: reply, isValue: true, sizeBytes: bulkReplyBytes(reply) };
  }
  const bytes = encodeReply(reply);
  return { bytes, isValue: false, sizeBytes: bytes.length };
}

/** Encodes the result of a query. `sizeBytes` includes the length of each reply. */
export function encodeAnswered(replies: readonly Answered[], sizeBytes: number): Uint8Array {
  const writer = new ByteWriter(briefBytes(sizeBytes));
  for (const { bytes, sizeBytes: length, isValue } of replies) {
    writer.u32(length);
    if (isValue) writeBulkReply(writer, bytes);
    else writer.raw(bytes);
  }
  return writer.finish();
}

/** Returns true for a marker. Markers are shorter than any request. */
export function isMark({ length }: Uint8Array): boolean {
  return length <= ON_ALL_SHARDS.length;
}

/** The length is enough to identify this marker. */
export function isOnAllShards({ length }: Uint8Array): boolean {
  return length === ON_ALL_SHARDS.length;
}
