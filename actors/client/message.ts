/**
 * The payload of a client's message, which becomes one read or one log entry in the group. An
 * unsharded group receives one batch per message. A group of a sharded store receives an outer
 * batch without a session, in which each command or query is the batch of one shard.
 */
import { ByteWriter, briefBytes } from '../codec/bytes.js';
import {
  BATCH_HEAD_BYTES,
  COMMAND_HEAD_BYTES,
  encodeOpenSession,
  HEAD_BYTES,
  QUERY_HEAD_BYTES,
  writeBatchHead,
  writeCommandHead,
} from '../rsm/wire.js';
import { SHARD_HEAD_BYTES, writeAskHead, writeOperateHead } from '../shards/group-commands.js';
import { UNSHARDED } from './request.js';
import { BATCH_BYTES_MAX, type Batch } from './shard-queue.js';

/** Removes and returns the leading batches that fit in one message. */
export function takeMessage(batches: Batch[]): Batch[] {
  let [count, sizeBytes] = [0, 0];
  for (const batch of batches) {
    sizeBytes += SHARD_HEAD_BYTES + bytesOf(batch);
    if (count > 0 && (sizeBytes > BATCH_BYTES_MAX() || batch.queue.shard === UNSHARDED)) break;
    count++;
  }
  return batches.splice(0, count);
}

/** The batches must be either all queries or all commands. */
export function encodeMessage(batches: readonly Batch[]): Uint8Array {
  const first = batches[0] as Batch;
  if (first.queue.shard === UNSHARDED) {
    return writeBatch(new ByteWriter(briefBytes(bytesOf(first))), first).finish();
  }
  const isRead = first.kind === 'read';
  const headBytes = SHARD_HEAD_BYTES + (isRead ? QUERY_HEAD_BYTES : COMMAND_HEAD_BYTES);
  let sizeBytes = isRead ? 0 : BATCH_HEAD_BYTES;
  for (const batch of batches) sizeBytes += headBytes + bytesOf(batch);
  const writer = new ByteWriter(briefBytes(sizeBytes));
  if (!isRead) writeBatchHead(writer, 0, 0);
  for (const batch of batches) {
    const innerBytes = SHARD_HEAD_BYTES + bytesOf(batch);
    if (isRead) writeAskHead(writer.u32(innerBytes), batch.queue.shard);
    else writeOperateHead(writeCommandHead(writer, 0, innerBytes), batch.queue.shard);
    writeBatch(writer, batch);
  }
  return writer.finish();
}

/** The number of bytes that `writeBatch` writes. */
function bytesOf({ kind, requests, sizeBytes }: Batch): number {
  if (kind === 'open') return HEAD_BYTES;
  if (kind === 'read') return requests.length * QUERY_HEAD_BYTES + sizeBytes;
  return BATCH_HEAD_BYTES + requests.length * COMMAND_HEAD_BYTES + sizeBytes;
}

function writeBatch(writer: ByteWriter, { kind, session, requests }: Batch): ByteWriter {
  if (kind === 'open') return writer.raw(encodeOpenSession());
  const first = session?.first ?? 0;
  if (kind !== 'read') writeBatchHead(writer, session?.id ?? 0, first);
  for (const { sequence, bytes } of requests) {
    if (kind === 'read') writer.bytes(bytes);
    else writeCommandHead(writer, sequence - first, bytes.length).raw(bytes);
  }
  return writer;
}
