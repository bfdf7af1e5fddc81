/** Encodes the commands and queries that only tests build in this form. */
import { ByteWriter } from '../../actors/codec/bytes.js';
import { encode } from '../../actors/codec/schema.js';
import { HEAD_BYTES } from '../../actors/rsm/wire.js';
import { COMMAND, type Placement } from '../../actors/shards/controller-commands.js';
import { SHARD_HEAD_BYTES, writeAskHead } from '../../actors/shards/group-commands.js';
import type { ShardRates } from '../../actors/shards/load-reports.js';
import type { GroupId, Shard } from '../../machines/shards/configuration.js';

const CLOCK = 3;

/** A clock entry of cluster version 1, which old logs still hold. */
export function encodeClock(unixMicros: number, awayMicrosMax: number): Uint8Array {
  const writer = new ByteWriter(HEAD_BYTES + 16).u8(CLOCK).number(0);
  return writer.number(unixMicros).number(awayMicrosMax).finish();
}

export function encodeLoad(gid: GroupId, number: number, rates: ShardRates): Uint8Array {
  return encode(COMMAND, { type: 'load', gid, number, rates });
}

export function encodePlace(placement: Placement): Uint8Array {
  return encode(COMMAND, { type: 'place', placement });
}

/** `queries` is the output of `encodeQueries`. */
export function encodeAsk(shard: Shard, queries: Uint8Array): Uint8Array {
  const writer = new ByteWriter(SHARD_HEAD_BYTES + queries.length);
  return writeAskHead(writer, shard).raw(queries).finish();
}
