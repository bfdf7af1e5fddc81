/**
 * A client of the demo's store that runs on the main thread. It sends Redis commands with
 * exactly-once semantics and records each operation for the linearizability checker.
 */

import { shardOf, slotOf } from '../../../../actors/shards/slots.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { encodePipeline, repliesIn } from '../../../services/redis/store/pipeline.js';
import { decodeReply, isError, type Reply } from '../../../services/redis/store/reply.js';
import { encodeCommand } from '../../../services/redis/store/request.js';
import type { RsmEndpoint } from '../../../store/clients/rsm-endpoint.js';
import type { Operation } from '../../checker/public.js';

const COMMANDS = { get: 'GET', put: 'SET', append: 'APPEND' } as const;

/** The operations of all clerks, in order of completion. */
export class History {
  readonly operations: Operation[] = [];
  readonly #startedAt = process.hrtime.bigint();

  /** Returns the nanoseconds since this history was created. */
  now(): number {
    return Number(process.hrtime.bigint() - this.#startedAt);
  }
}

export class DemoClerk {
  readonly #name: string;
  readonly #client: RsmEndpoint;
  readonly #shards: number;
  readonly #history: History;

  constructor(name: string, client: RsmEndpoint, shards: number, history: History) {
    this.#name = name;
    this.#client = client;
    this.#shards = shards;
    this.#history = history;
  }

  get(key: string): Promise<string | null> {
    return this.#ask('get', key);
  }

  async put(key: string, value: string): Promise<void> {
    await this.#ask('put', key, value);
  }

  async append(key: string, value: string): Promise<void> {
    await this.#ask('append', key, value);
  }

  async #ask(op: keyof typeof COMMANDS, key: string, value?: string): Promise<string | null> {
    const bytes = new TextEncoder().encode(key);
    const words = value === undefined ? [] : [new TextEncoder().encode(value)];
    const command = encodeCommand([new TextEncoder().encode(COMMANDS[op]), bytes, ...words]);
    const shard = shardOf(slotOf(bytes), this.#shards);
    const kind = op === 'get' ? 'read' : 'once';
    const call = this.#history.now();
    const reply = await this.#client.shard(shard).result(kind, encodePipeline([command]), replyIn);
    const read = reply instanceof Uint8Array ? new TextDecoder().decode(reply) : null;
    this.#history.operations.push({
      client: this.#name,
      op,
      key,
      ...(value !== undefined && { value }),
      result: op === 'get' ? { ok: true, value: read } : { ok: true },
      call,
      return: this.#history.now(),
    });
    return read;
  }
}

function replyIn(result: Uint8Array): Reply {
  const [bytes] = repliesIn(result);
  const reply = bytes === undefined ? null : decodeReply(bytes);
  if (isError(reply)) throw new ConclaveError('INVARIANT', `the store returned '${reply.error}'`);
  return reply;
}
