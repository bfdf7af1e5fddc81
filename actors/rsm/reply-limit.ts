/**
 * Keeps a reply small enough for a message between servers. The gateway would drop a larger one.
 * The client would then resend the same batch forever, and its other requests would wait too.
 *
 * This changes only the message that leaves the leader, and no replicated state.
 */
import { concatenate } from '../codec/bytes.js';
import type { Outgoing } from '../ports.js';
import { type CommandResult, decodeAnswer, encodeResults } from './wire.js';

/** The largest payload that the gateway carries: a frame of 64 MiB, less its header. */
export const REPLY_BYTES_MAX = 64 * 1024 * 1024 - 16;

/** A reply has a status, and then a length before each result. */
const STATUS_BYTES = 1;
const LENGTH_BYTES = 4;

/** In a `nested` reply, each result is the reply of one shard. */
export type ReplyShape = 'flat' | 'nested';

/**
 * Returns the reply, or its leading results if it exceeds `bytesMax`. The client resends the
 * omitted requests. A result that would not fit even alone is sent as missing, which fails its
 * request. Clients of every release understand both.
 */
export function limitReply(
  payload: Outgoing['payload'],
  shape: ReplyShape,
  bytesMax = REPLY_BYTES_MAX,
): Outgoing['payload'] {
  const parts = payload instanceof Uint8Array ? [payload] : payload;
  if (parts.reduce((sum, { length }) => sum + length, 0) <= bytesMax) return payload;
  const results = resultsIn(payload instanceof Uint8Array ? payload : concatenate(payload));
  if (shape === 'flat') return encodeResults(leadingResults(results, bytesMax));
  const shardBytesMax = bytesMax - STATUS_BYTES - LENGTH_BYTES;
  const shardReplies = results.map((reply) => {
    if (reply === undefined || reply.length <= shardBytesMax) return reply;
    return encodeResults(leadingResults(resultsIn(reply), shardBytesMax));
  });
  return encodeResults(leadingResults(shardReplies, bytesMax));
}

function resultsIn(reply: Uint8Array): readonly CommandResult[] {
  const answer = decodeAnswer(reply);
  return answer.status === 'done' ? answer.results : [];
}

/** Always includes the first result, so that the client makes progress. */
function leadingResults(results: readonly CommandResult[], bytesMax: number): CommandResult[] {
  const resultBytesMax = bytesMax - STATUS_BYTES - LENGTH_BYTES;
  const leading: CommandResult[] = [];
  let sizeBytes = STATUS_BYTES;
  for (const result of results) {
    const sent = (result?.length ?? 0) > resultBytesMax ? undefined : result;
    sizeBytes += LENGTH_BYTES + (sent?.length ?? 0);
    if (sizeBytes > bytesMax) break;
    leading.push(sent);
  }
  return leading;
}
