/** Adapts the real sharded client to the interface that the simulated clients use. */

import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { ByteReader } from '../../../../actors/codec/bytes.js';
import type { Address } from '../../../../actors/ports.js';
import type { RsmClientHost, RsmClientSettings } from '../../../../actors/rsm/client.js';
import type { Call, Outcome, RequestKind } from '../../../../actors/rsm/requests.js';
import type { ShardRequest } from '../../../../actors/shards/shard-queue.js';
import { ShardedClient } from '../../../../actors/shards/sharded-client.js';
import type { Shard } from '../../../../machines/shards/configuration.js';
import type { Simulation } from '../../simulation.js';
import type { StoreClient } from '../kv/clients.js';

const MILLI = 1000;
const REFRESH_MICROS = 20 * MILLI;

/** FNV-1a. */
export function shardOf(key: string, shards: number): Shard {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  return (hash >>> 0) % shards;
}

export interface SimShardedClientWorld {
  readonly sim: Simulation;
  readonly shardOf: (key: string) => Shard;
  /** Default: the right one. */
  readonly client?: typeof ShardedClient;
}

export class SimShardedClient implements StoreClient {
  readonly #client: ShardedClient;
  readonly #shardOf: (key: string) => Shard;
  /** What it has on the network, by its numbers there. */
  readonly #calls = new Map<number, Call>();
  #count = 0;
  readonly #pauses = new Map<object, number>();

  constructor(
    { nodes, ...settings }: RsmClientSettings,
    host: RsmClientHost,
    { sim, shardOf: of, client: Client = ShardedClient }: SimShardedClientWorld,
  ) {
    this.#shardOf = of;
    this.#client = new Client(
      { ...settings, controllers: nodes, refreshMicros: REFRESH_MICROS },
      {
        now: () => host.now(),
        send: (call) => {
          this.#calls.set(++this.#count, call);
          host.request(call.to, call.kind, this.#count, call.encode());
        },
        wantFlush: () => host.wantFlush(),
        pause: (whose, delayMicros, over) => {
          const pause = 1 + (this.#pauses.get(whose) ?? 0);
          this.#pauses.set(whose, pause);
          sim.after(delayMicros, () => {
            if (pause === this.#pauses.get(whose)) over();
          });
        },
      },
    );
  }

  /** Every command and query of the store begins with its kind and its key. */
  ask(kind: RequestKind, bytes: Uint8Array, done: (outcome: Outcome) => void): ShardRequest {
    const reader = new ByteReader(bytes);
    reader.u8();
    return this.#client.ask(this.#shardOf(stringOf(reader.bytes())), kind, bytes, done);
  }

  giveUp(request: unknown): void {
    this.#client.giveUp(request as ShardRequest);
  }

  flush(): void {
    this.#client.flush();
  }

  answered(number: number, ...answer: [from: Address, payload: Uint8Array]): void {
    this.#take(number)?.answered(...answer);
  }

  noReply(number: number): void {
    this.#take(number)?.noReply();
  }

  close(): void {
    this.#client.close();
  }

  pauseOver(): void {}

  #take(number: number): Call | undefined {
    const call = this.#calls.get(number);
    this.#calls.delete(number);
    return call;
  }
}
