/**
 * Uploads and chunked reads of large values. A large argument arrives in chunks, one log entry at a
 * time, so that it does not delay other requests. The chunks are assembled in a hidden database,
 * and the command that follows refers to them by ID. Abandoned uploads expire.
 */

import { limit } from '../../../../machines/limits.js';
import { commandOf } from './commands.js';
import type { Databases, ShardDatabases } from './databases.js';
import {
  BATCH_BYTES_MAX,
  commandTooLong,
  KEY_BYTES_MAX,
  LIMITS,
  PARTS_GONE,
  TOO_MANY_PARTS,
} from './errors.js';
import type { Reply } from './reply.js';
import {
  type Argv,
  PARTS_DATABASE,
  type Parted,
  type Range,
  type Request,
  type UploadChunk,
} from './request.js';

const KEPT_MS = 600_000;
/** The maximum total size of the pending uploads in one shard. */
const PARTS_BYTES_MAX = 256 * 1024 * 1024;

/** The maximum size of one upload: a transaction and its watched keys. */
const WHOLE_BYTES_MAX = BATCH_BYTES_MAX + LIMITS.commandBytes;

/** An upper bound on the size of a record's key and header. */
const WARM_SPARE_BYTES = 2 * KEY_BYTES_MAX;

/** Stores one chunk. The chunks of an upload must arrive in order. */
export function takePart(
  databases: ShardDatabases,
  { id, length, offset, bytes }: UploadChunk,
  nowMs: number,
): Reply {
  const space = databases.at(PARTS_DATABASE);
  if (length > WHOLE_BYTES_MAX) return commandTooLong({ commandBytes: WHOLE_BYTES_MAX });
  if (offset === 0) {
    if (space.sizeBytes + length > PARTS_BYTES_MAX) return TOO_MANY_PARTS;
    space.reserve(id, length, nowMs + KEPT_MS);
  }
  if (space.get(id)?.length !== length || offset + bytes.length > length) return PARTS_GONE;
  space.overwrite(id, offset, bytes);
  databases.warm.prepare(length + WARM_SPARE_BYTES, offset + bytes.length);
  return 'OK';
}

/** Returns the arguments with views of their uploads filled in, or undefined if one is missing. */
export function wordsWith(
  databases: ShardDatabases,
  argv: Argv,
  parted: readonly Parted[],
): Argv | undefined {
  const space = databases.at(PARTS_DATABASE);
  const words = [...argv];
  for (const [place, id] of parted) {
    const item = space.get(id);
    if (item === undefined || place >= words.length) return undefined;
    words[place] = item.value;
  }
  return words;
}

/** Removes an uploaded request and returns a copy of it, or undefined if it is missing. */
export function takeWhole(databases: ShardDatabases, id: Uint8Array): Uint8Array | undefined {
  const space = databases.at(PARTS_DATABASE);
  const item = space.get(id);
  if (item === undefined) return undefined;
  const whole = item.value.slice();
  forgetParts(databases, [[0, id]]);
  return whole;
}

export function forgetParts(databases: ShardDatabases, parted: readonly Parted[]): void {
  databases.warm.drop();
  const space = databases.at(PARTS_DATABASE);
  for (const [, id] of parted) {
    const item = space.get(id);
    if (item !== undefined) space.remove(item);
  }
}

/** A value above this size is read in chunks of `PIECE_BYTES`. */
const WHOLE_READ_BYTES_MAX = limit('redis.wholeReadBytes', LIMITS.valueBytes, [4, 64]);
const PIECE_BYTES = limit('redis.readPieceBytes', 256 * 1024, [32, 256]);

/** Returns a view of one chunk of a large value, or null if the value has changed. */
export function pieceOf(databases: Databases, { database, ...range }: Range): Reply {
  const space = databases.at(database);
  const item = space.get(range.key);
  if (item === undefined || space.versionOf(item) !== range.version) return null;
  return item.value.subarray(range.offset, range.offset + PIECE_BYTES());
}

/** Replaces a large `GET` result with a `LongValue`, which the server then reads in chunks. */
export function withoutLong(
  reply: Reply,
  request: Request | undefined,
  databases: Databases,
): Reply {
  if (!(reply instanceof Uint8Array) || reply.length <= WHOLE_READ_BYTES_MAX()) return reply;
  if (request === undefined || !('argv' in request)) return reply;
  const [, key] = request.argv;
  if (commandOf(request.argv)?.name !== 'get' || key === undefined) return reply;
  const { database = 0 } = request;
  const space = databases.at(database);
  const item = space.get(key);
  if (item === undefined) return reply;
  return { long: { key, database, version: space.versionOf(item), length: reply.length } };
}
