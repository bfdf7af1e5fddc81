/**
 * The binary encoding of a group's commands and queries: client operations on a shard, and the
 * steps of a shard move. An operation wraps a whole batch for the shard's own state machine
 * (`actors/rsm/wire.ts`), so client sessions belong to the shard and move with it.
 */
import type { GroupId, Shard, ShardConfiguration } from '../../machines/shards/configuration.js';
import type { Chunk } from '../../machines/shards/move.js';
import type { ChunkKind } from '../../machines/shards/shard.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import type { ApplyContext } from '../rsm/state-machine.js';
import { readConfiguration, writeConfiguration } from './configuration-codec.js';

const OPERATE = 1;
const CONFIGURE = 2;
const CHUNK = 3;
const SOURCE_DELETED = 4;
const FREEZE = 5;
const DELETE = 6;
const RESET = 7;
const SEPARATE_CLOCKS = 8;

const ASK = 16;
const PULL = 17;
const STATUS = 18;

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
  | { readonly type: 'status' };

/** Identifies the next chunk of a copy. */
export type NextChunk = Pick<Chunk, 'copy' | 'at'>;

/** A request for a chunk. `copy` 0 asks the source to start a new copy. */
export interface WantedChunk extends NextChunk {
  /** True for a snapshot chunk. Entries can be requested only after the whole snapshot. */
  readonly isContent: boolean;
}

/** The size of the header before a shard's batch or queries. */
export const SHARD_HEAD_BYTES = 5;

export function writeOperateHead(writer: ByteWriter, shard: Shard): ByteWriter {
  return writer.u8(OPERATE).u32(shard);
}

export function encodeOperate(shard: Shard, entry: Uint8Array): Uint8Array {
  const writer = new ByteWriter(SHARD_HEAD_BYTES + entry.length);
  return writeOperateHead(writer, shard).raw(entry).finish();
}

export function encodeConfigure(configuration: ShardConfiguration): Uint8Array {
  const writer = new ByteWriter(1024).u8(CONFIGURE);
  writeConfiguration(writer, configuration);
  return writer.finish();
}

export function encodeReset(configuration: ShardConfiguration): Uint8Array {
  const writer = new ByteWriter(1024).u8(RESET);
  writeConfiguration(writer, configuration);
  return writer.finish();
}

/** Needs cluster version 3. */
export function encodeSeparateClocks(): Uint8Array {
  return Uint8Array.of(SEPARATE_CLOCKS);
}

/** Returns the header and the chunk separately, to avoid copying the chunk. */
export function encodeChunk(
  { shard, number }: ShardInConfiguration,
  chunk: Chunk,
): readonly Uint8Array[] {
  const writer = new ByteWriter(32).u8(CHUNK).u32(shard).number(number);
  return [writeChunkHead(writer, chunk).finish(), chunk.bytes];
}

const CHUNK_HEAD_BYTES = 13;

function writeChunkHead(writer: ByteWriter, { copy, at, kind }: Chunk): ByteWriter {
  return writer.number(copy).u32(at).u8(CHUNK_KINDS.indexOf(kind));
}

function readChunk(reader: ByteReader): Chunk {
  const [copy, at, kind] = [reader.count(), reader.u32(), CHUNK_KINDS[reader.u8()]];
  if (kind === undefined) throw new MalformedMessage('a chunk of no known kind');
  return { copy, at, kind, bytes: reader.rest() };
}

export function encodeSourceDeleted(of: ShardInConfiguration): Uint8Array {
  return step(SOURCE_DELETED, of);
}

/** Asks the source to freeze the shard. The reply may carry the next chunk. */
export function encodeFreeze(
  { shard, number }: ShardInConfiguration,
  { copy, at }: NextChunk,
): Uint8Array {
  const writer = new ByteWriter(32).u8(FREEZE).u32(shard).number(number);
  return writer.number(copy).u32(at).finish();
}

/** Asks the source to delete the shard, after the new owner has committed all of it. */
export function encodeDelete(of: ShardInConfiguration): Uint8Array {
  return step(DELETE, of);
}

function step(kind: number, { shard, number }: ShardInConfiguration): Uint8Array {
  return new ByteWriter(16).u8(kind).u32(shard).number(number).finish();
}

/** Throws `MalformedMessage` if the bytes are not a valid command. */
export function decodeGroupCommand(bytes: Uint8Array): GroupCommand {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  if (kind === OPERATE) return { type: 'operate', shard: reader.u32(), entry: reader.rest() };
  if (kind === CONFIGURE) return { type: 'configure', configuration: readConfiguration(reader) };
  if (kind === RESET) return { type: 'reset', configuration: readConfiguration(reader) };
  if (kind === SEPARATE_CLOCKS) return { type: 'separateClocks' };
  const of = { shard: reader.u32(), number: reader.count() };
  if (kind === CHUNK) return { type: 'chunk', ...of, chunk: readChunk(reader) };
  if (kind === SOURCE_DELETED) return { type: 'sourceDeleted', ...of };
  if (kind === FREEZE) {
    // Entries from older releases end here. Copy id 0 matches no copy.
    const next = reader.isAtEnd ? { copy: 0, at: 0 } : { copy: reader.count(), at: reader.u32() };
    return { type: 'freeze', ...of, next };
  }
  if (kind === DELETE) return { type: 'delete', ...of };
  throw new MalformedMessage(`a command of kind ${kind}`);
}

export function writeAskHead(writer: ByteWriter, shard: Shard): ByteWriter {
  return writer.u8(ASK).u32(shard);
}

/** `queries` is the output of `encodeQueries`. */
export function encodeAsk(shard: Shard, queries: Uint8Array): Uint8Array {
  const writer = new ByteWriter(SHARD_HEAD_BYTES + queries.length);
  return writeAskHead(writer, shard).raw(queries).finish();
}

export function encodePull({ shard, number }: ShardInConfiguration, of: WantedChunk): Uint8Array {
  const writer = new ByteWriter(32).u8(PULL).u32(shard).number(number);
  return writer
    .number(of.copy)
    .u32(of.at)
    .u8(of.isContent ? 1 : 0)
    .finish();
}

export function encodeStatusQuery(): Uint8Array {
  return Uint8Array.of(STATUS);
}

export function decodeGroupQuery(bytes: Uint8Array): GroupQuery {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  if (kind === STATUS) return { type: 'status' };
  const shard = reader.u32();
  if (kind === ASK) return { type: 'ask', shard, queries: reader.rest() };
  if (kind === PULL) {
    const number = reader.count();
    const [copy, at, isContent] = [reader.count(), reader.u32(), reader.u8() === 1];
    return { type: 'pull', shard, number, wanted: { copy, at, isContent } };
  }
  throw new MalformedMessage(`a query of kind ${kind}`);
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
  const { bytes } = chunk;
  const writer = new ByteWriter(1 + CHUNK_HEAD_BYTES + bytes.length);
  return writeChunkHead(writer.u8(STEP_RESULTS.indexOf('done')), chunk)
    .raw(bytes)
    .finish();
}

/** Returns a chunk whose bytes are a view of `result`, or the status if there is no chunk. */
export function decodePulled(result: Uint8Array): Chunk | StepResult {
  const status = decodeStepResult(result);
  const isChunk = status === 'done' && result.length > 1;
  return isChunk ? readChunk(new ByteReader(result.subarray(1))) : status;
}

/** A group's current configuration and the states of its shards. */
export interface GroupStatus {
  readonly gid: GroupId;
  readonly number: number;
  readonly isSettled: boolean;
  readonly shards: readonly (readonly [shard: Shard, value: string])[];
}

export function encodeGroupStatus({ gid, number, isSettled, shards }: GroupStatus): Uint8Array {
  const writer = new ByteWriter()
    .u32(gid)
    .number(number)
    .u8(isSettled ? 1 : 0);
  writer.u32(shards.length);
  for (const [shard, value] of shards) writer.u32(shard).text(value);
  return writer.finish();
}

export function decodeGroupStatus(bytes: Uint8Array): GroupStatus {
  const reader = new ByteReader(bytes);
  const head = { gid: reader.u32(), number: reader.count(), isSettled: reader.u8() === 1 };
  const shards: (readonly [Shard, string])[] = [];
  for (let left = reader.u32(); left > 0; left--) shards.push([reader.u32(), reader.text()]);
  return { ...head, shards };
}
