/**
 * The binary encoding of a group's commands and queries: client operations on a shard, and the
 * steps of a shard move. An operation wraps a whole batch for the shard's own state machine
 * (`actors/rsm/wire.ts`), so client sessions belong to the shard and move with it.
 */

import type { GroupId, Shard, ShardConfiguration } from '../../machines/shards/configuration.js';
import type { Chunk } from '../../machines/shards/move.js';
import type { ChunkKind } from '../../machines/shards/shard.js';
import { ByteReader, ByteWriter, briefBytes } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import {
  appended,
  count,
  decode,
  encode,
  extended,
  flag,
  float,
  list,
  pair,
  type Schema,
  struct,
  text,
  u32,
  union,
} from '../codec/schema.js';
import type { ApplyContext } from '../rsm/state-machine.js';
import { CONFIGURATION } from './configuration-codec.js';

/** Client operations are on the hot path, so they bypass the schemas `COMMAND` and `QUERY`. */
const OPERATE = 1;
const ASK = 16;

/** One shard in one configuration. */
export interface ShardInConfiguration {
  readonly shard: Shard;
  readonly number: number;
}

export type { Chunk };

const CHUNK_KINDS: readonly ChunkKind[] = ['content', 'contentEnd', 'entries', 'entriesEnd'];

export type GroupCommand =
  /** `entry` is a view of the command's bytes, not a copy. */
  | { readonly type: 'operate'; readonly shard: Shard; readonly entry: Uint8Array }
  | { readonly type: 'configure'; readonly configuration: ShardConfiguration }
  /** A step of a repair (`machines/topology/repair.ts`). The result is the group's status. */
  | { readonly type: 'reset'; readonly configuration: ShardConfiguration }
  /** From this entry on, a shard's clock pauses only for its own move (`shard-time.ts`). */
  | { readonly type: 'separateClocks' }
  /** `chunk.bytes` is a view of the command's bytes, not a copy. */
  | ({ readonly type: 'chunk'; readonly chunk: Chunk } & ShardInConfiguration)
  | ({ readonly type: 'sourceDeleted' } & ShardInConfiguration)
  | ({ readonly type: 'freeze'; readonly next: NextChunk } & ShardInConfiguration)
  | ({ readonly type: 'delete' } & ShardInConfiguration);

export type GroupQuery =
  | { readonly type: 'ask'; readonly shard: Shard; readonly queries: Uint8Array }
  | ({ readonly type: 'pull'; readonly wanted: WantedChunk } & ShardInConfiguration)
  | { readonly type: 'status'; readonly withUsage: boolean };

/** Identifies the next chunk of a copy. */
export type NextChunk = Pick<Chunk, 'copy' | 'at'>;

/** A request for a chunk. `copy` 0 asks the source to start a new copy. */
export interface WantedChunk extends NextChunk {
  /** True for a snapshot chunk. Entries can be requested only after the whole snapshot. */
  readonly isContent: boolean;
}

const SHARD = { shard: u32, number: count };
const NEXT_CHUNK = { copy: count, at: u32 };
/** Copy id 0 matches no copy. */
const NO_CHUNK: NextChunk = { copy: 0, at: 0 };
const NO_BYTES = new Uint8Array();
const CHUNK_HEAD_BYTES = 13;

/** The chunk's bytes extend to the end of the message. */
const CHUNK: Schema<Chunk> = {
  write: (writer, { copy, at, kind, bytes }) => {
    writer.number(copy).u32(at).u8(CHUNK_KINDS.indexOf(kind)).raw(bytes);
  },
  read: (reader) => {
    const [copy, at, kind] = [reader.count(), reader.u32(), CHUNK_KINDS[reader.u8()]];
    if (kind === undefined) throw new MalformedMessage('a chunk of no known kind');
    return { copy, at, kind, bytes: reader.rest() };
  },
};

const COMMAND = union('a command', {
  configure: [2, struct({ configuration: CONFIGURATION })],
  chunk: [3, struct({ ...SHARD, chunk: CHUNK })],
  sourceDeleted: [4, struct(SHARD)],
  freeze: [5, struct({ ...SHARD, next: appended(struct(NEXT_CHUNK), NO_CHUNK) })],
  delete: [6, struct(SHARD)],
  reset: [7, struct({ configuration: CONFIGURATION })],
  separateClocks: [8, struct({})],
});

const QUERY = union('a query', {
  pull: [17, struct({ ...SHARD, wanted: struct({ ...NEXT_CHUNK, isContent: flag }) })],
  status: [18, struct({ withUsage: appended(flag, false) })],
});

/** The size of the header before a shard's batch or queries. */
export const SHARD_HEAD_BYTES = 5;

export function writeOperateHead(writer: ByteWriter, shard: Shard): ByteWriter {
  return writer.u8(OPERATE).u32(shard);
}

export function encodeOperate(shard: Shard, entry: Uint8Array): Uint8Array {
  const writer = new ByteWriter(briefBytes(SHARD_HEAD_BYTES + entry.length));
  return writeOperateHead(writer, shard).raw(entry).finish();
}

export function encodeConfigure(configuration: ShardConfiguration): Uint8Array {
  return encode(COMMAND, { type: 'configure', configuration });
}

export function encodeReset(configuration: ShardConfiguration): Uint8Array {
  return encode(COMMAND, { type: 'reset', configuration });
}

/** Needs cluster version 3. */
export function encodeSeparateClocks(): Uint8Array {
  return encode(COMMAND, { type: 'separateClocks' });
}

/** Returns the header and the chunk separately, to avoid copying the chunk. */
export function encodeChunk(of: ShardInConfiguration, chunk: Chunk): readonly Uint8Array[] {
  const head = encode(COMMAND, { ...of, type: 'chunk', chunk: { ...chunk, bytes: NO_BYTES } });
  return [head, chunk.bytes];
}

export function encodeSourceDeleted(of: ShardInConfiguration): Uint8Array {
  return encode(COMMAND, { ...of, type: 'sourceDeleted' });
}

/** Asks the source to freeze the shard. The reply may carry the next chunk. */
export function encodeFreeze(of: ShardInConfiguration, next: NextChunk): Uint8Array {
  return encode(COMMAND, { ...of, type: 'freeze', next });
}

/** Asks the source to delete the shard, after the new owner has committed all of it. */
export function encodeDelete(of: ShardInConfiguration): Uint8Array {
  return encode(COMMAND, { ...of, type: 'delete' });
}

/** Throws `MalformedMessage` if the bytes are not a valid command. */
export function decodeGroupCommand(bytes: Uint8Array): GroupCommand {
  const reader = new ByteReader(bytes);
  if (reader.u8() !== OPERATE) return decode(COMMAND, bytes);
  return { type: 'operate', shard: reader.u32(), entry: reader.rest() };
}

export function writeAskHead(writer: ByteWriter, shard: Shard): ByteWriter {
  return writer.u8(ASK).u32(shard);
}

export function encodePull(of: ShardInConfiguration, wanted: WantedChunk): Uint8Array {
  return encode(QUERY, { ...of, type: 'pull', wanted });
}

export function encodeStatusQuery(): Uint8Array {
  return encode(QUERY, { type: 'status', withUsage: false });
}

/** Asks for the status, including its `usage`. */
export function encodeUsageQuery(): Uint8Array {
  return encode(QUERY, { type: 'status', withUsage: true });
}

export function decodeGroupQuery(bytes: Uint8Array): GroupQuery {
  const reader = new ByteReader(bytes);
  if (reader.u8() !== ASK) return decode(QUERY, bytes);
  return { type: 'ask', shard: reader.u32(), queries: reader.rest() };
}

/** A redirect for a moving shard: the group that the client should try instead. */
export interface Elsewhere {
  readonly gid: GroupId;
  /** True if `gid` is the new owner. False if it is the source, which may still serve the shard. */
  readonly isNew: boolean;
}

/** Encodes a redirect. A `misrouted` reply (`BatchStatus`) carries it in the leader field. */
export function textOfElsewhere({ gid, isNew }: Elsewhere): string {
  return `${isNew ? 'to' : 'from'} ${gid}`;
}

/** Parses a redirect. Returns undefined if there is none or its format is unknown. */
export function elsewhereIn(text: string | null): Elsewhere | undefined {
  const [, where, gid] = /^(to|from) (\d+)$/.exec(text ?? '') ?? [];
  return gid === undefined ? undefined : { gid: Number(gid), isNew: where === 'to' };
}

/** `bytes` is a view of the chunk being applied. */
export interface StepContext extends ApplyContext {
  readonly bytes?: Uint8Array;
}

/** The result of a step of a shard move. */
export type StepResult =
  /** The step has taken effect, now or earlier. */
  | 'done'
  /** The group has not reached this configuration, or an earlier step is missing. */
  | 'notYet'
  /** The step is obsolete: the group is past this move, or no longer has this copy. */
  | 'over'
  | 'invalid';

const STEP_RESULTS: readonly StepResult[] = ['done', 'notYet', 'over', 'invalid'];

export function encodeStepResult(result: StepResult): Uint8Array {
  return Uint8Array.of(STEP_RESULTS.indexOf(result));
}

export function decodeStepResult(bytes: Uint8Array): StepResult {
  const result = STEP_RESULTS[new ByteReader(bytes).u8()];
  if (result === undefined) throw new MalformedMessage('a step without a result');
  return result;
}

export function encodePulled(chunk: Chunk): Uint8Array {
  const writer = new ByteWriter(1 + CHUNK_HEAD_BYTES + chunk.bytes.length);
  CHUNK.write(writer.u8(STEP_RESULTS.indexOf('done')), chunk);
  return writer.finish();
}

/** Returns a chunk whose bytes are a view of `result`, or the status if there is no chunk. */
export function decodePulled(result: Uint8Array): Chunk | StepResult {
  const status = decodeStepResult(result);
  const isChunk = status === 'done' && result.length > 1;
  return isChunk ? decode(CHUNK, result.subarray(1)) : status;
}

/** A group's current configuration and the states of its shards. */
export interface GroupStatus {
  readonly gid: GroupId;
  readonly number: number;
  readonly isSettled: boolean;
  readonly shards: readonly (readonly [shard: Shard, value: string])[];
  /** Never in the result of an entry, because it differs between replicas. */
  readonly usage?: GroupUsage;
}

/** The size and load of the shards that a group holds, as its leader has measured them. */
export interface GroupUsage {
  /** See `LoadMeter.epoch`. */
  readonly epoch: number;
  readonly shards: readonly {
    readonly shard: Shard;
    readonly keys: number;
    readonly bytes: number;
    /** The replica's counter of operations, and their recent rate per second. */
    readonly operations: number;
    readonly rate: number;
  }[];
}

const SHARD_USAGE = struct({
  shard: u32,
  keys: float,
  bytes: float,
  operations: count,
  rate: float,
});
const STATUS = extended(
  struct({ gid: u32, number: count, isSettled: flag, shards: list(pair(u32, text)) }),
  'usage',
  struct({ epoch: float, shards: list(SHARD_USAGE) }),
);

export function encodeGroupStatus(status: GroupStatus): Uint8Array {
  return encode(STATUS, status);
}

export function decodeGroupStatus(bytes: Uint8Array): GroupStatus {
  return decode(STATUS, bytes);
}
