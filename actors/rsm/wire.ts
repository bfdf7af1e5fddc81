/**
 * What clients of a replicated state machine send and are sent. A client's requests travel as one
 * envelope for all that it asked within a turn, and so do the answers. A batch of commands is the
 * entry of the log as it stands: the leader only fills in the time.
 */
import { ByteReader, ByteWriter, briefBytes } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import type { Address, Outgoing } from '../ports.js';
import type { WallRelation } from './log-time.js';

const COMMANDS = 0;
const OPEN = 1;
const TIME = 2;
const CLOCK = 3;
const WALL_RELATION = 4;

const STAMP_OFFSET = 1;
export const HEAD_BYTES = 9;
export const BATCH_HEAD_BYTES = HEAD_BYTES + 16;
export const COMMAND_HEAD_BYTES = 8;
export const QUERY_HEAD_BYTES = 4;
/** A shard's batch is a command of its group's: it has two of each head, and says which shard. */
const HEADS_BYTES_MAX = 2 * (BATCH_HEAD_BYTES + COMMAND_HEAD_BYTES) + 8;

/** A larger command is refused: a record of a log has at most 16 MiB. */
export const COMMAND_BYTES_MAX = 15 * 1024 * 1024;

/** A batch of a shard with one such command, as a command of its group. */
export const SHARD_COMMAND_BYTES_MAX =
  COMMAND_BYTES_MAX + BATCH_HEAD_BYTES + COMMAND_HEAD_BYTES + 8;

/** Commands of one session, or of none (0). */
export interface CommandBatch {
  readonly session: number;
  /** The client waits for no answer below this number: what was kept for them may go. */
  readonly first: number;
  /** Each with its number in the session, from `first` on; of no session, 0. */
  readonly commands: readonly (readonly [sequence: number, command: Uint8Array])[];
}

/** The entry without its time. */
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

/** `offset`: of its number from the batch's `first`. */
export function writeCommandHead(writer: ByteWriter, offset: number, sizeBytes: number) {
  return writer.u32(offset).u32(sizeBytes);
}

/** The entry with one command of no session, which comes in parts: a large one is copied once. */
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

/** An entry that says nothing but the time. */
export function encodeTime(): Uint8Array {
  return new ByteWriter(HEAD_BYTES).u8(TIME).number(0).finish();
}

/** Records how log time relates to the wall clock from this entry on. */
export function encodeWallRelation({ offsetMicros, lagMicros }: WallRelation): Uint8Array {
  const writer = new ByteWriter(HEAD_BYTES + 16).u8(WALL_RELATION).number(0);
  return writer.number(offsetMicros).number(lagMicros).finish();
}

/** A clock entry of data format 1, for tests of old logs; see `afterReading`. */
export function encodeClock(unixMicros: number, awayMicrosMax: number): Uint8Array {
  const writer = new ByteWriter(HEAD_BYTES + 16).u8(CLOCK).number(0);
  return writer.number(unixMicros).number(awayMicrosMax).finish();
}

/** Writes the time into an entry that begins at `offset`. */
export function stamp(bytes: Uint8Array, offset: number, timeMicros: number): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  view.setFloat64(offset + STAMP_OFFSET, timeMicros, true);
}

/** What an entry's parts are given to. Commands are views. */
export interface EntryVisitor {
  begin(timeMicros: number): void;
  /** Without it such an entry makes no sense: only a leader writes one. */
  clock?(unixMicros: number, awayMicrosMax: number): void;
  /** As `clock`: only a leader writes such an entry. */
  wallRelation?(relation: WallRelation): void;
  open(): void;
  /** False: the rest of the batch is passed over. */
  batch(session: number, first: number): boolean;
  /** Without it commands are only checked. */
  command?(sequence: number, command: Uint8Array): void;
}

/** Walks an entry; throws `MalformedMessage` on what no client of this version has sent. */
export function readEntry(entry: Uint8Array, visitor: EntryVisitor): void {
  const reader = new ByteReader(entry);
  const kind = reader.u8();
  visitor.begin(reader.count());
  if (kind === OPEN) visitor.open();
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
  } else if (kind !== TIME) throw new MalformedMessage(`an entry of kind ${kind}`);
}

/** A number that a snapshot could not hold must not come into the log. */
function numberOf(sequence: number): number {
  if (Number.isSafeInteger(sequence)) return sequence;
  throw new MalformedMessage(`a command with the number ${sequence}`);
}

/** Throws `MalformedMessage` unless it can be put into the log. */
export function checkEntry(entry: Uint8Array): void {
  if (entry.length > COMMAND_BYTES_MAX + HEADS_BYTES_MAX) {
    throw new MalformedMessage(`a batch of ${entry.length} bytes`);
  }
  readEntry(entry, CHECKER);
}

const CHECKER: EntryVisitor = {
  begin: () => {},
  open: () => {},
  batch: () => true,
};

/** How a batch ended. */
export type BatchStatus =
  | 'done'
  /** Not taken: this node does not lead. It has had no effect. */
  | 'notLeader'
  /** Not taken: too much is under way. It has had no effect. */
  | 'busy'
  /** Taken; then the node lost its office: it may come true or not. */
  | 'lost'
  /** Taken; then the node was shut down: it may come true or not. */
  | 'shutDown'
  /** The session is not known any more; an earlier copy may have been executed before. */
  | 'expired'
  /** Not executed: what it is about is somewhere else. In the place of a leader, where perhaps. */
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

/** The result of one command; undefined: its number is below the session's `first`. */
export type CommandResult = Uint8Array | undefined;

const NO_RESULT = 0xffff_ffff;

/** The answer to a batch that was executed: one result for each command. */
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

/** From this size on a single result is not copied for its head. */
const LARGE_RESULT_BYTES = 16 * 1024;

/** The same as a message's payload, which may have parts. */
export function payloadOfResults(results: readonly Uint8Array[]): Outgoing['payload'] {
  const [result] = results;
  const isLarge = results.length === 1 && (result?.length ?? 0) >= LARGE_RESULT_BYTES;
  if (result === undefined || !isLarge) return encodeResults(results);
  return [new ByteWriter(5).u8(0).u32(result.length).finish(), result];
}

/** The answer to a batch that was not executed, as far as this node knows. */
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

/** Results are views. */
export function decodeAnswer(bytes: Uint8Array): BatchAnswer {
  const reader = new ByteReader(bytes);
  const status = STATUSES[reader.u8()];
  if (status === undefined) throw new MalformedMessage('an answer of no known kind');
  if (status !== 'done') return { status, leader: reader.text() || null };
  const results: CommandResult[] = [];
  while (!reader.isAtEnd) results.push(readResult(reader));
  return { status, results };
}

/** Undefined: no replica of this version has sent it. */
export function answerIn(bytes: Uint8Array): BatchAnswer | undefined {
  try {
    return decodeAnswer(bytes);
  } catch (error) {
    if (error instanceof MalformedMessage) return undefined;
    throw error;
  }
}

/**
 * A name without a server is one of the speaker's, who may be on another server than the one who
 * hears it.
 */
export function asHeardFrom(from: Address, name: Address | null): Address | null {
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
  if (result === undefined) throw new MalformedMessage('a session without a number');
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
