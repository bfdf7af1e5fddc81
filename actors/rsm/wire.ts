/**
 * The wire format between clients and replicas. A client batches the requests of one turn in one
 * message, and the replica batches the replies. A batch of commands already has the format of a log
 * entry, so the leader only fills in the timestamp.
 */

import { limit } from '../../machines/limits.js';
import { ByteReader, ByteWriter, briefBytes } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import type { Address, Outgoing } from '../ports.js';
import type { WallRelation } from './log-time.js';
import { SHORTAGES, type Shortage, shortageIndex } from './shortage.js';

const COMMANDS = 0;
const OPEN = 1;
const TIME = 2;
const CLOCK = 3;
const WALL_RELATION = 4;
const OPEN_SECRET = 5;
/** Like `COMMANDS`. This kind and the next three stand for `SHORTAGES`, from cluster version 4. */
const UNDER_SHORTAGE = 6;

const STAMP_OFFSET = 1;
export const HEAD_BYTES = 9;
export const BATCH_HEAD_BYTES = HEAD_BYTES + 16;
export const COMMAND_HEAD_BYTES = 8;
export const QUERY_HEAD_BYTES = 4;
/** A shard's batch is nested in a group's command, so it has both headers twice and a shard id. */
const HEADS_BYTES_MAX = 2 * (BATCH_HEAD_BYTES + COMMAND_HEAD_BYTES) + 8;

/** The maximum size of a command. It must fit in a log record, which is limited to 16 MiB. */
export const COMMAND_BYTES_MAX = 15 * 1024 * 1024;

/**
 * A replica adds no more results to a reply of this size, and the client resends the requests that
 * have no result. The gateway drops a message of more than 64 MiB, so a batch with many large
 * results could otherwise never be answered.
 */
export const REPLY_BYTES_FULL = limit('rsm.replyBytes', 8 * 1024 * 1024, [1, 256]);

/** The largest result that fits in a message between servers, after two nearly full replies. */
export const RESULT_BYTES_MAX = 32 * 1024 * 1024;

/** A batch of commands from one session. Session 0 means no session, and no deduplication. */
export interface CommandBatch {
  readonly session: number;
  /** The client needs no reply below this sequence number, so replicas may drop those replies. */
  readonly first: number;
  /**
   * The commands with their sequence numbers. Each number is at least `first`, or is 0 if the batch
   * has no session.
   */
  readonly commands: readonly (readonly [sequence: number, command: Uint8Array])[];
}

/** Encodes a batch as a log entry with a timestamp of 0. */
export function encodeCommands({ session, first, commands }: CommandBatch): Uint8Array {
  let sizeBytes = BATCH_HEAD_BYTES;
  for (const [, command] of commands) sizeBytes += COMMAND_HEAD_BYTES + command.length;
  const writer = new ByteWriter(briefBytes(sizeBytes));
  writeBatchHead(writer, session, first);
  for (const [sequence, command] of commands) {
    writeCommandHead(writer, session === 0 ? 0 : sequence - first, command.length).raw(command);
  }
  return writer.finish();
}

export function writeBatchHead(writer: ByteWriter, session: number, first: number): ByteWriter {
  return writer.u8(COMMANDS).number(0).number(session).number(first);
}

/** `offset` is the command's sequence number minus the batch's `first`. */
export function writeCommandHead(writer: ByteWriter, offset: number, sizeBytes: number) {
  return writer.u32(offset).u32(sizeBytes);
}

/** Encodes an entry with one sessionless command, given in parts so that it is copied only once. */
export function encodeCommand(parts: readonly Uint8Array[]): Uint8Array {
  const sizeBytes = parts.reduce((sum, { length }) => sum + length, 0);
  const writer = new ByteWriter(BATCH_HEAD_BYTES + COMMAND_HEAD_BYTES + sizeBytes);
  writeCommandHead(writeBatchHead(writer, 0, 0), 0, sizeBytes);
  for (const part of parts) writer.raw(part);
  return writer.finish();
}

export function encodeOpenSession(): Uint8Array {
  return new ByteWriter(HEAD_BYTES).u8(OPEN).number(0).finish();
}

/** Opens a session whose id depends on a random number. It needs cluster version 3. */
export function encodeOpenSecretSession(random: number): Uint8Array {
  return new ByteWriter(HEAD_BYTES + 8).u8(OPEN_SECRET).number(0).number(random).finish();
}

/** Encodes an entry that only advances log time. */
export function encodeTime(): Uint8Array {
  return new ByteWriter(HEAD_BYTES).u8(TIME).number(0).finish();
}

/** Records how log time relates to the wall clock from this entry on. */
export function encodeWallRelation({ offsetMicros, lagMicros }: WallRelation): Uint8Array {
  const writer = new ByteWriter(HEAD_BYTES + 16).u8(WALL_RELATION).number(0);
  return writer.number(offsetMicros).number(lagMicros).finish();
}

/** Writes the time into an entry that begins at `offset`. */
export function stamp(bytes: Uint8Array, offset: number, timeMicros: number): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  view.setFloat64(offset + STAMP_OFFSET, timeMicros, true);
}

/** Marks the entry that begins at `offset` with a shortage, if it is a batch of commands. */
export function markShortage(bytes: Uint8Array, offset: number, shortage: Shortage): void {
  if (bytes[offset] === COMMANDS) bytes[offset] = UNDER_SHORTAGE + shortageIndex(shortage);
}

/** Receives the parts of an entry. Commands are views of the entry. */
export interface EntryVisitor {
  begin(timeMicros: number): void;
  /**
   * If the visitor omits this method, a clock entry is rejected as malformed. Only a leader may
   * write such an entry.
   */
  clock?(unixMicros: number, awayMicrosMax: number): void;
  /**
   * If the visitor omits this method, a wall relation entry is rejected as malformed. Only a leader
   * may write such an entry.
   */
  wallRelation?(relation: WallRelation): void;
  /**
   * Called before `batch` for a marked entry. If the visitor omits this method, such an entry is
   * rejected as malformed. Only a leader may write one.
   */
  shortage?(shortage: Shortage): void;
  open(random?: number): void;
  /** Return false to skip the rest of the batch. */
  batch(session: number, first: number): boolean;
  /** If absent, commands are only validated. */
  command?(sequence: number, command: Uint8Array): void;
}

/** Passes an entry's parts to the visitor. Throws `MalformedMessage` for an invalid entry. */
export function readEntry(entry: Uint8Array, visitor: EntryVisitor): void {
  const reader = new ByteReader(entry);
  let kind = reader.u8();
  visitor.begin(reader.count());
  const shortage = kind < UNDER_SHORTAGE ? undefined : SHORTAGES[kind - UNDER_SHORTAGE];
  if (shortage !== undefined && visitor.shortage !== undefined) {
    visitor.shortage(shortage);
    kind = COMMANDS;
  }
  if (kind === OPEN) visitor.open();
  else if (kind === OPEN_SECRET) visitor.open(reader.count());
  else if (kind === COMMANDS) {
    const session = reader.count();
    const first = reader.count();
    if (!visitor.batch(session, first)) return;
    while (!reader.isAtEnd) {
      const sequence = numberOf(first + reader.u32());
      if (visitor.command === undefined) reader.skip();
      else visitor.command(sequence, reader.bytes());
    }
  } else if (kind === CLOCK && visitor.clock !== undefined) {
    visitor.clock(reader.count(), reader.count());
  } else if (kind === WALL_RELATION && visitor.wallRelation !== undefined) {
    visitor.wallRelation({ offsetMicros: reader.number(), lagMicros: reader.number() });
  } else if (kind !== TIME) throw new MalformedMessage(`unknown entry kind ${kind}`);
}

/** Rejects a sequence number that a snapshot could not store, so that it never enters the log. */
function numberOf(sequence: number): number {
  if (Number.isSafeInteger(sequence)) return sequence;
  throw new MalformedMessage(`invalid sequence number ${sequence}`);
}

/** Throws `MalformedMessage` unless the entry is safe to append to the log. */
export function checkEntry(entry: Uint8Array): void {
  if (entry.length > COMMAND_BYTES_MAX + HEADS_BYTES_MAX) {
    throw new MalformedMessage(`a batch of ${entry.length} bytes is too large`);
  }
  readEntry(entry, CHECKER);
}

const CHECKER: EntryVisitor = {
  begin: () => {},
  open: () => {},
  batch: () => true,
};

/** The outcome of a batch. */
export type BatchStatus =
  | 'done'
  /** Refused without effect, because this node is not the leader. */
  | 'notLeader'
  /** Refused without effect, because too many requests are pending (backpressure). */
  | 'busy'
  /** Accepted, but the leader then stepped down. The batch may or may not be executed. */
  | 'lost'
  /** Accepted, but the node then shut down. The batch may or may not be executed. */
  | 'shutDown'
  /** The session has expired. An earlier copy of the batch may have been executed. */
  | 'expired'
  /** Not executed, because the data is elsewhere. The `leader` field may hint at its location. */
  | 'misrouted';

const STATUSES: readonly BatchStatus[] = [
  'done',
  'notLeader',
  'busy',
  'lost',
  'shutDown',
  'expired',
  'misrouted',
];

/**
 * The result of one command or query. It is undefined if the session has dropped it, or if it is
 * too large to send (see `limitReply`).
 */
export type CommandResult = Uint8Array | undefined;

const NO_RESULT = 0xffff_ffff;

/** The answer to a batch that was executed: the results of its leading commands, in order. */
export function encodeResults(results: readonly CommandResult[]): Uint8Array {
  let sizeBytes = 1;
  for (const result of results) sizeBytes += 4 + (result?.length ?? 0);
  const writer = new ByteWriter(briefBytes(sizeBytes)).u8(0);
  for (const result of results) {
    if (result === undefined) writer.u32(NO_RESULT);
    else writer.bytes(result);
  }
  return writer.finish();
}

/** A single result of at least this size is sent after its header without being copied. */
const LARGE_RESULT_BYTES = limit('rsm.largeResultBytes', 16 * 1024, [1, 64]);

/** Like `encodeResults`, but returns a message payload, which may have several parts. */
export function payloadOfResults(results: readonly Uint8Array[]): Outgoing['payload'] {
  const [result] = results;
  const isLarge = results.length === 1 && (result?.length ?? 0) >= LARGE_RESULT_BYTES();
  if (result === undefined || !isLarge) return encodeResults(results);
  return [new ByteWriter(5).u8(0).u32(result.length).finish(), result];
}

/** Encodes the reply to a batch that this node has not executed. */
export function encodeRefused(
  status: Exclude<BatchStatus, 'done'>,
  leader: string | null,
): Uint8Array {
  return new ByteWriter(32)
    .u8(STATUSES.indexOf(status))
    .text(leader ?? '')
    .finish();
}

export type BatchAnswer =
  | { readonly status: 'done'; readonly results: readonly CommandResult[] }
  | { readonly status: Exclude<BatchStatus, 'done'>; readonly leader: string | null };

/** Decodes a reply. The results are views of `bytes`. */
export function decodeAnswer(bytes: Uint8Array): BatchAnswer {
  const reader = new ByteReader(bytes);
  const status = STATUSES[reader.u8()];
  if (status === undefined) throw new MalformedMessage('unknown reply status');
  if (status !== 'done') return { status, leader: reader.text() || null };
  const results: CommandResult[] = [];
  while (!reader.isAtEnd) results.push(readResult(reader));
  return { status, results };
}

/** Like `decodeAnswer`, but returns undefined for a malformed reply. */
export function answerIn(bytes: Uint8Array): BatchAnswer | undefined {
  try {
    return decodeAnswer(bytes);
  } catch (error) {
    if (error instanceof MalformedMessage) return undefined;
    throw error;
  }
}

/**
 * Qualifies a name in a reply with the sender's server. A name without `@server` is local to the
 * sender, which may be on a different server than the receiver.
 */
export function qualifiedBySender(from: Address, name: Address | null): Address | null {
  const at = from.lastIndexOf('@');
  return at < 1 || name === null || name.includes('@') ? name : name + from.slice(at);
}

function readResult(reader: ByteReader): CommandResult {
  const length = reader.u32();
  return length === NO_RESULT ? undefined : reader.raw(length);
}

/** The result of `encodeOpenSession`: the session's number. */
export function encodeSession(session: number): Uint8Array {
  return new ByteWriter(8).number(session).finish();
}

export function decodeSession(result: CommandResult): number {
  if (result === undefined) throw new MalformedMessage('the reply has no session id');
  return new ByteReader(result).count();
}

export function encodeQueries(queries: readonly Uint8Array[]): Uint8Array {
  let sizeBytes = 0;
  for (const query of queries) sizeBytes += QUERY_HEAD_BYTES + query.length;
  const writer = new ByteWriter(briefBytes(sizeBytes));
  for (const query of queries) writer.bytes(query);
  return writer.finish();
}

/** The queries, as views. */
export function decodeQueries(payload: Uint8Array): readonly Uint8Array[] {
  const reader = new ByteReader(payload);
  const queries: Uint8Array[] = [];
  while (!reader.isAtEnd) queries.push(reader.bytes());
  return queries;
}
