/**
 * Long values on their way: they come in parts, each an entry of the log of its own, so that
 * nothing else waits for megabytes. The parts are in a database that no client can select; a
 * command that comes after them says where its words are. What nobody comes for expires.
 */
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
  type Part,
  type Parted,
  type Range,
  type Request,
} from './request.js';

const KEPT_MS = 600_000;
/** For all values that are on their way to a shard. */
const PARTS_BYTES_MAX = 256 * 1024 * 1024;

/** A transaction, and the keys that it watches. */
const WHOLE_BYTES_MAX = BATCH_BYTES_MAX + LIMITS.commandBytes;

/** What a record has beside its value, at most. */
const WARM_SPARE_BYTES = 2 * KEY_BYTES_MAX;

/** Parts of a value come in their order. */
export function takePart(
  databases: ShardDatabases,
  { id, length, offset, bytes }: Part,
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

/** The command's words, with views of those that came in parts; undefined: one is not there. */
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

/** A copy of the request that came in parts, which are forgotten; undefined: it is not there. */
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

const PIECE_BYTES = 256 * 1024;

/** A piece of a long value, as a view; null: it is another by now. */
export function pieceOf(databases: Databases, { database, ...range }: Range): Reply {
  const space = databases.at(database);
  const item = space.get(range.key);
  if (item === undefined || space.versionOf(item) !== range.version) return null;
  return item.value.subarray(range.offset, range.offset + PIECE_BYTES);
}

/** In the place of a long value, where it is: whoever asked reads it in pieces. */
export function withoutLong(
  reply: Reply,
  request: Request | undefined,
  databases: Databases,
): Reply {
  if (!(reply instanceof Uint8Array) || reply.length <= LIMITS.valueBytes) return reply;
  if (request === undefined || !('argv' in request)) return reply;
  const [, key] = request.argv;
  if (commandOf(request.argv)?.name !== 'get' || key === undefined) return reply;
  const { database = 0 } = request;
  const space = databases.at(database);
  const item = space.get(key);
  if (item === undefined) return reply;
  return { long: { key, database, version: space.versionOf(item), length: reply.length } };
}
