/**
 * The binary encoding of requests to the Redis state machine. A request, such as a command or a
 * transaction, executes atomically. Requests are stored in the log, so old encodings must stay
 * readable.
 */

import { ByteReader, ByteWriter } from '../../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../../actors/codec/fields.js';
import { SCARCE_RESOURCES, type ScarceResource } from '../../../../actors/rsm/shortage.js';

/** The number of databases that clients can select, as in Redis. */
export const DATABASES = 16;
/** The hidden database that holds uploaded chunks until their command arrives. */
export const PARTS_DATABASE = DATABASES;
/** The hidden database that holds function libraries. */
export const LIBRARIES_DATABASE = DATABASES + 1;

export type Argv = readonly Uint8Array[];

/** A command that has not been encoded yet. `writeCommand` encodes it directly into a pipeline. */
export interface Command {
  readonly argv: Argv;
  /** See `Request.random`. */
  readonly random: number;
  /** See `Request.database`. */
  readonly database?: number;
  /** If true, `WIDE_LIMITS` apply instead of `LIMITS`. */
  readonly isWide?: boolean;
  /** See `Request.isMetered`. Only a wide command can be metered. */
  readonly isMetered?: boolean;
  /** The positions and upload IDs of the uploaded arguments, which are empty in `argv`. */
  readonly parted?: readonly Parted[];
}

export type Parted = readonly [place: number, id: Uint8Array];

/** A request for the chunk of a large value at `offset`, provided that its version is unchanged. */
export interface Range {
  readonly key: Uint8Array;
  readonly database: number;
  readonly version: number;
  readonly offset: number;
}

/** One chunk of an argument that is too large for a single log entry. */
export interface UploadChunk {
  /** The unique ID of the upload. */
  readonly id: Uint8Array;
  /** The total length of the argument. */
  readonly length: number;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** A watched key, its version at the time of `WATCH` (see `encodeVersions`), and its database. */
export type Watched = readonly [key: Uint8Array, version: number, database?: number];

/** The key commands of a transaction. Local commands such as `PING` are not included. */
export interface Transaction {
  readonly multi: readonly Argv[];
  /** If any of these keys has changed, nothing is executed and the reply is null. */
  readonly watch: readonly Watched[];
  /** See `Request.isMetered`. */
  readonly isMetered?: boolean;
}

export type Request = (
  | Pick<Command, 'argv' | 'parted'>
  | { readonly uploaded: Uint8Array }
  | { readonly part: UploadChunk }
  | { readonly range: Range }
  | { readonly trial: Argv; readonly steps?: number }
  | Transaction
  | { readonly versions: Argv }
  | { readonly statistics: true }
  | { readonly storeDigests: true }
) & {
  /** An unsigned 32-bit random number, for `RANDOMKEY` and scripts. */
  readonly random?: number;
  /** The index of the selected database. Default: 0. */
  readonly database?: number;
  /** See `Command.isWide`. */
  readonly isWide?: boolean;
  /**
   * For scripts, the resource that the server found to be exhausted. The request carries this value
   * because all replicas must make the same decision.
   */
  readonly shortage?: ScarceResource;
  /**
   * The commands that a script calls are charged for their work (`work.ts`). The server sets this
   * from cluster version 3. Without it, scripts have the earlier charges, so that old logs replay.
   */
  readonly isMetered?: boolean;
};

const COMMAND = 0;
const TRANSACTION = 1;
const VERSIONS = 2;
const STATISTICS = 3;
/** Variants that carry a database index. The kinds above use database 0. */
const COMMAND_IN = 4;
const TRANSACTION_IN = 5;
const VERSIONS_IN = 6;
const PART = 7;
const WIDE_COMMAND = 8;
const RANGE = 9;
const COMMAND_UNDER_SHORTAGE = 10;
const TRIAL = 11;
const WIDE_TRANSACTION = 12;
const UPLOADED = 13;
/** Only a query. */
const TRIAL_UNDER_SHORTAGE = 14;
/** From cluster version 8. */
const STORE_DIGESTS = 15;
/** A flag in the kind; see `Request.isMetered`. */
const METERED = 128;

function kindByte(kind: number, isMetered = false): number {
  return isMetered ? kind | METERED : kind;
}

/** Encodes a single command, for the log or as a query. */
export function encodeCommand(argv: Argv, random = 0, database = 0, isWide = false): Uint8Array {
  const command = { argv, random, database, isWide };
  return writeCommand(new ByteWriter(commandBytes(command)), command).finish();
}

/** Like `encodeCommand`, but appends to a writer. */
export function writeCommand(writer: ByteWriter, command: Command): ByteWriter {
  const { argv, random, database = 0, isWide = false, parted = [] } = command;
  if (isWide) {
    writer.u8(kindByte(WIDE_COMMAND, command.isMetered)).u32(random);
    writer.u8(database).u32(parted.length);
    for (const [place, id] of parted) writer.u32(place).bytes(id);
  } else if (database === 0) writer.u8(COMMAND).u32(random);
  else writer.u8(COMMAND_IN).u32(random).u8(database);
  for (const word of argv) writer.bytes(word);
  return writer;
}

/** Returns the encoded size of a command. */
export function commandBytes(command: Omit<Command, 'random'>): number {
  const { argv, database = 0, isWide = false, parted = [] } = command;
  if (!isWide) return (database === 0 ? 5 : 6) + argvBytes(argv);
  return parted.reduce((sum, [, id]) => sum + 8 + id.length, 10 + argvBytes(argv));
}

/** Encodes a script that runs while memory or disk space is low. */
export function encodeUnderShortage(
  { argv, random, database = 0, isMetered }: Command,
  shortage: ScarceResource,
): Uint8Array {
  const writer = new ByteWriter(7 + argvBytes(argv));
  writer.u8(kindByte(COMMAND_UNDER_SHORTAGE, isMetered)).u32(random);
  writer.u8(database).u8(SCARCE_RESOURCES.indexOf(shortage));
  for (const word of argv) writer.bytes(word);
  return writer.finish();
}

/** Encodes a query that runs a script with a step limit (see `RequestExecution.trial`). */
export function encodeTrial({ argv, random, database = 0 }: Command, steps: number): Uint8Array {
  const writer = new ByteWriter(10 + argvBytes(argv)).u8(TRIAL).u32(random);
  writer.u8(database).u32(steps);
  for (const word of argv) writer.bytes(word);
  return writer.finish();
}

/** Encodes a query that runs a script as it would run during a shortage, but without writing. */
export function encodeTrialUnderShortage(command: Command, shortage: ScarceResource): Uint8Array {
  const bytes = encodeUnderShortage(command, shortage);
  bytes[0] = TRIAL_UNDER_SHORTAGE;
  return bytes;
}

/** Encodes a query for one chunk of a large value. The reply is null if the value has changed. */
export function encodeRange({ key, database, version, offset }: Range): Uint8Array {
  const writer = new ByteWriter(22 + key.length).u8(RANGE).u32(0).u8(database);
  return writer.number(version).u32(offset).bytes(key).finish();
}

export function encodePart({ id, length, offset, bytes }: UploadChunk): Uint8Array {
  const writer = new ByteWriter(21 + id.length + bytes.length).u8(PART).u32(0);
  return writer.bytes(id).u32(length).u32(offset).bytes(bytes).finish();
}

export function encodeTransaction(
  { multi, watch, isMetered }: Transaction,
  random = 0,
  database = 0,
  isWide = false,
): Uint8Array {
  const isOfFirst = !isWide && database === 0 && watch.every(([, , of = 0]) => of === 0);
  const numberBytes = isOfFirst ? 0 : 1;
  let sizeBytes = 9 + numberBytes;
  for (const [key] of watch) sizeBytes += 12 + numberBytes + key.length;
  for (const argv of multi) sizeBytes += 4 + argvBytes(argv);
  const kind = isWide ? WIDE_TRANSACTION : TRANSACTION_IN;
  const writer = new ByteWriter(sizeBytes);
  writer.u8(kindByte(isOfFirst ? TRANSACTION : kind, isMetered)).u32(random);
  if (!isOfFirst) writer.u8(database);
  writer.u32(watch.length);
  for (const [key, version, of = 0] of watch) {
    writer.bytes(key).number(version);
    if (!isOfFirst) writer.u8(of);
  }
  for (const argv of multi) {
    writer.u32(argv.length);
    for (const word of argv) writer.bytes(word);
  }
  return writer.finish();
}

/** Encodes a reference to a request that was uploaded under this ID. */
export function encodeUploaded(id: Uint8Array): Uint8Array {
  return new ByteWriter(9 + id.length).u8(UPLOADED).u32(0).bytes(id).finish();
}

/** Encodes a query for the versions of keys, for `WATCH`. The reply is an array of integers. */
export function encodeVersions(keys: readonly Uint8Array[], database = 0): Uint8Array {
  const writer = new ByteWriter((database === 0 ? 5 : 6) + argvBytes(keys));
  if (database === 0) writer.u8(VERSIONS).u32(0);
  else writer.u8(VERSIONS_IN).u32(0).u8(database);
  for (const key of keys) writer.bytes(key);
  return writer.finish();
}

/**
 * Encodes a query for `INFO keyspace`. The reply has one row per non-empty database: its index, its
 * number of keys, and the number of keys with an expiry.
 */
export function encodeStatistics(): Uint8Array {
  return new ByteWriter(5).u8(STATISTICS).u32(0).finish();
}

/** Encodes the request that sets `SessionTable.storesDigests`. Only a leader proposes it. */
export function encodeStoreDigests(): Uint8Array {
  return new ByteWriter(5).u8(STORE_DIGESTS).u32(0).finish();
}

/** Decodes a request, with views for its arguments. Throws `MalformedMessage`. */
export function decodeRequest(bytes: Uint8Array): Request {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  if (kind < METERED) return readRequest(reader, kind);
  return Object.assign(readRequest(reader, kind - METERED), { isMetered: true });
}

function readRequest(reader: ByteReader, kind: number): Request {
  const random = reader.u32();
  // The fields of each object are evaluated in order, which is their order in the encoding.
  switch (kind) {
    case COMMAND:
      return { argv: wordsOf(reader), random };
    case COMMAND_IN:
      return { database: databaseIn(reader), argv: wordsOf(reader), random };
    case VERSIONS:
      return { versions: wordsOf(reader) };
    case VERSIONS_IN:
      return { database: databaseIn(reader), versions: wordsOf(reader) };
    case STATISTICS:
      return { statistics: true };
    case STORE_DIGESTS:
      return { storeDigests: true };
    case TRANSACTION:
      return { ...readTransaction(reader, false), random };
    case TRANSACTION_IN:
      return { database: databaseIn(reader), ...readTransaction(reader, true), random };
    case COMMAND_UNDER_SHORTAGE:
    case TRIAL_UNDER_SHORTAGE: {
      const [database, shortage] = [databaseIn(reader), SCARCE_RESOURCES[reader.u8()]];
      if (shortage === undefined) throw new MalformedMessage('a lack of no known kind');
      const argv = wordsOf(reader);
      if (kind === COMMAND_UNDER_SHORTAGE) return { argv, random, database, shortage };
      return { trial: argv, random, database, shortage, isWide: true };
    }
    case TRIAL: {
      const [database, steps] = [databaseIn(reader), reader.u32()];
      return { trial: wordsOf(reader), steps, random, database, isWide: true };
    }
    case PART: {
      const [id, length, offset] = [reader.bytes(), reader.u32(), reader.u32()];
      return { part: { id, length, offset, bytes: reader.bytes() } };
    }
    case RANGE: {
      const [database, version, offset] = [databaseIn(reader), reader.number(), reader.u32()];
      return { range: { database, version, offset, key: reader.bytes() } };
    }
    case WIDE_COMMAND: {
      const database = databaseIn(reader);
      const parted: Parted[] = [];
      for (let left = reader.u32(); left > 0; left--) parted.push([reader.u32(), reader.bytes()]);
      return { argv: wordsOf(reader), random, database, isWide: true, parted };
    }
    case WIDE_TRANSACTION: {
      const database = databaseIn(reader);
      return { ...readTransaction(reader, true), random, database, isWide: true };
    }
    case UPLOADED:
      return { uploaded: reader.bytes() };
    default:
      throw new MalformedMessage(`a request of kind ${kind}`);
  }
}

function databaseIn(reader: ByteReader): number {
  const database = reader.u8();
  if (database >= DATABASES) throw new MalformedMessage(`a database with the number ${database}`);
  return database;
}

function readTransaction(reader: ByteReader, hasDatabases: boolean): Transaction {
  const watch: Watched[] = [];
  for (let left = reader.u32(); left > 0; left--) {
    const [key, version] = [reader.bytes(), reader.number()];
    watch.push(hasDatabases ? [key, version, databaseIn(reader)] : [key, version]);
  }
  const multi: Argv[] = [];
  while (!reader.isAtEnd) {
    const argv: Uint8Array[] = [];
    for (let left = reader.u32(); left > 0; left--) argv.push(reader.bytes());
    multi.push(argv);
  }
  return { multi, watch };
}

function wordsOf(reader: ByteReader): Uint8Array[] {
  const words: Uint8Array[] = [];
  while (!reader.isAtEnd) words.push(reader.bytes());
  return words;
}

function argvBytes(argv: Argv): number {
  let sizeBytes = 0;
  for (const word of argv) sizeBytes += 4 + word.length;
  return sizeBytes;
}
