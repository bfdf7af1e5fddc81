/** The client of the simulated sharded store, which finds the shard from the request's key. */

import { Client } from '../../../../actors/client/client.js';
import type { ClientHost, ClientSettings } from '../../../../actors/client/host.js';
import type { Request } from '../../../../actors/client/request.js';
import { stringOf } from '../../../../actors/codec/byte-strings.js';
import { ByteReader } from '../../../../actors/codec/bytes.js';
import type { Shard } from '../../../../machines/shards/configuration.js';

/** FNV-1a. */
export function shardOf(key: string, shards: number): Shard {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  return (hash >>> 0) % shards;
}

export class SimShardedClient extends Client {
  readonly #shardOf: (key: string) => Shard;

  constructor(settings: ClientSettings, host: ClientHost, shardOfKey: (key: string) => Shard) {
    super(settings, host);
    this.#shardOf = shardOfKey;
  }

  /** Every command and query of the store begins with its kind and its key. */
  override ask(...[kind, bytes, done, shard]: Parameters<Client['ask']>): Request {
    if (shard !== undefined) return super.ask(kind, bytes, done, shard);
    const reader = new ByteReader(bytes);
    reader.u8();
    return super.ask(kind, bytes, done, this.#shardOf(stringOf(reader.bytes())));
  }
}
