/**
 * A client of the demo's store that runs on the main thread. It sends Redis commands with
 * exactly-once semantics and records each operation for the linearizability checker.
 */

import { shardOf, slotOf } from '../../../../actors/shards/slots.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { RedisServer } from '../../../services/redis/server/serve-redis.js';
import { encodePipeline, repliesIn } from '../../../services/redis/store/pipeline.js';
import { decodeReply, isError, type Reply } from '../../../services/redis/store/reply.js';
import { encodeCommand } from '../../../services/redis/store/request.js';
import type { Operation } from '../../checker/public.js';

const COMMANDS = { get: 'GET', put: 'SET', append: 'APPEND' } as const;
type Op = keyof typeof COMMANDS;

/** Runs one operation. Resolves with the value that a `get` has read, and otherwise with null. */
export type DemoClerk = (op: Op, key: string, value?: string) => Promise<string | null>;

/** Creates a clerk that adds its completed operations to `history`. */
export function demoClerk(name: string, server: RedisServer, history: Operation[]): DemoClerk {
  const client = RedisServer.storeOf(server).topology.client();
  const nowNanos = (): number => Math.round(performance.now() * 1_000_000);
  return async (op, key, value) => {
    const words = value === undefined ? [COMMANDS[op], key] : [COMMANDS[op], key, value];
    const command = encodeCommand(words.map((word) => new TextEncoder().encode(word)));
    const shard = shardOf(slotOf(new TextEncoder().encode(key)), server.shards);
    const kind = op === 'get' ? 'read' : 'once';
    const call = nowNanos();
    const reply = await client.shard(shard).result(kind, encodePipeline([command]), replyIn);
    const read = reply instanceof Uint8Array ? new TextDecoder().decode(reply) : null;
    const result = op === 'get' ? { ok: true, value: read } : { ok: true };
    history.push({ client: name, op, key, value, result, call, return: nowNanos() });
    return read;
  };
}

function replyIn(result: Uint8Array): Reply {
  const [bytes] = repliesIn(result);
  const reply = bytes === undefined ? null : decodeReply(bytes);
  if (isError(reply)) throw new ConclaveError('INVARIANT', `the store returned '${reply.error}'`);
  return reply;
}
