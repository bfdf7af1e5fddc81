/**
 * `SYNC` for `redis-cli --rdb`: streams all keys and libraries as an RDB file that Redis can load.
 * Keys are read page by page while the store keeps serving, so the file is not a point-in-time
 * snapshot. If a read fails the connection is closed, and the client reports an incomplete file.
 */
import { randomBytes } from 'node:crypto';
import type { LocalCall, LocalCommand, LocalCommands } from '../dispatch/local-command.js';
import { Placement } from '../dispatch/placement.js';
import { bulk, refusal, wordAt } from '../protocol/arguments.js';
import { OUTPUT_BYTES_HIGH } from '../protocol/limits.js';
import { queryShard, type Store } from '../requests/store.js';
import { SYNTAX_ERROR } from '../store/errors.js';
import { crc64 } from '../store/keys/crc64.js';
import { dumpOfLibraries, lengthBytes } from '../store/keys/dump-format.js';
import { encodePipeline, type Pipelined, repliesIn } from '../store/pipeline.js';
import { decodeReply, isError, type Reply } from '../store/reply.js';
import { DATABASES, encodeCommand, encodeTransaction } from '../store/request.js';

/** The format of Redis 7.0. */
const HEADER = bulk('REDIS0010');
const OPCODE = { string: 0, expiresMs: 0xfc, selectDatabase: 0xfe, end: 0xff };
const PAGE_KEYS = 256;
/** How often the export checks whether a slow client has read its output. */
const BACKPRESSURE_POLL_MS = 5;

/** A read has failed, or the client is gone. */
class ExportAborted extends Error {}

/**
 * Sends read requests and resolves with their replies. A replica stops after about 1 MiB, so only
 * the first requests may be answered. There is always at least one reply.
 */
async function read(store: Store, shard: number, requests: readonly Pipelined[]): Promise<Reply[]> {
  const result = await queryShard(store, shard, encodePipeline(requests));
  const replies = result && repliesIn(result).map(decodeReply);
  if (replies === undefined || replies.flat().some(isError)) throw new ExportAborted();
  return replies;
}

function recordOf(key: Uint8Array, value: Uint8Array, expiresMs: number | bigint): Uint8Array[] {
  const type = Uint8Array.of(OPCODE.string);
  const record = [type, lengthBytes(key.length), key, lengthBytes(value.length), value];
  if (expiresMs < 0) return record;
  const expiry = Buffer.alloc(9, OPCODE.expiresMs);
  expiry.writeBigUInt64LE(BigInt(expiresMs), 1);
  return [expiry, ...record];
}

/** The records of one database in one shard, in chunks. */
async function* recordsOf(store: Store, shard: number, database: number) {
  let cursor: Uint8Array = bulk('0');
  do {
    const scan = [bulk('SCAN'), cursor, bulk('COUNT'), bulk(String(PAGE_KEYS))];
    const [page] = await read(store, shard, [encodeCommand(scan, 0, database)]);
    const [next, keys] = page as [Uint8Array, Uint8Array[]];
    const requests = keys.map((key) => {
      const multi = ['GET', 'PEXPIRETIME'].map((name) => [bulk(name), key]);
      return encodeTransaction({ multi, watch: [] }, 0, database, true);
    });
    while (keys.length > 0) {
      const replies = await read(store, shard, requests.slice(-keys.length));
      const records = keys.splice(0, replies.length).flatMap((key, at) => {
        const [value, expiresMs] = replies[at] as [Uint8Array | null, number | bigint];
        return value === null ? [] : recordOf(key, value, expiresMs);
      });
      yield Buffer.concat(records);
    }
    cursor = next;
  } while (wordAt([cursor], 0) !== '0');
}

/** The file without its checksum, in chunks. */
async function* fileOf(store: Store, shards: readonly number[]) {
  yield HEADER;
  const [libraries] = await read(store, 0, [encodeCommand([bulk('FUNCTION'), bulk('DUMP')])]);
  const footerBytes = dumpOfLibraries([]).length;
  yield (libraries as Uint8Array).subarray(0, -footerBytes);
  for (let database = 0; database < DATABASES; database++) {
    let select = [Uint8Array.of(OPCODE.selectDatabase, database)];
    for (const shard of shards) {
      for await (const records of recordsOf(store, shard, database)) {
        yield* [...select, records];
        select = [];
      }
    }
  }
  yield Uint8Array.of(OPCODE.end);
}

/** Writes to the client no faster than it reads. */
async function send({ client, services, loop }: LocalCall, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;) {
    const connection = services.clients.get(client.id);
    if (connection === undefined) throw new ExportAborted();
    if (connection.outputBytes < OUTPUT_BYTES_HIGH()) {
      connection.push(bytes.subarray(at, at + OUTPUT_BYTES_HIGH()));
      at += OUTPUT_BYTES_HIGH();
    } else await new Promise<void>((resolve) => loop.after(BACKPRESSURE_POLL_MS, resolve));
  }
}

const sync: LocalCommand = async (call) => {
  const { client, services } = call;
  if (!client.wantsRdbOnly) {
    return refusal("ERR Conclave cannot have Redis replicas. Export keys with 'redis-cli --rdb'");
  }
  // As in Redis, the file is the last thing that this connection receives.
  client.muted = Number.POSITIVE_INFINITY;
  // The length is not known in advance, so a random delimiter ends the file.
  const delimiter = randomBytes(20).toString('hex');
  try {
    await send(call, bulk(`$EOF:${delimiter}\r\n`));
    let checksum: Uint8Array = new Uint8Array(8);
    for await (const chunk of fileOf(services.store, new Placement(services).shardsOf(client))) {
      checksum = crc64(chunk, checksum);
      await send(call, chunk);
    }
    await send(call, Buffer.concat([checksum, bulk(delimiter)]));
  } catch (error) {
    if (!(error instanceof ExportAborted)) throw error;
    services.clients.get(client.id)?.cut();
  }
  return null;
};

const replconf: LocalCommand = ({ argv, client }) => {
  if (argv.length % 2 === 0) return SYNTAX_ERROR;
  for (let at = 1; at < argv.length; at += 2) {
    const [option, value] = [wordAt(argv, at).toLowerCase(), wordAt(argv, at + 1)];
    if (option === 'rdb-only') client.wantsRdbOnly = value === '1';
    else if (option !== 'capa' && !(option === 'rdb-filter-only' && value === '')) {
      return refusal(`ERR Unrecognized REPLCONF option: ${option.slice(0, 128)}`);
    }
  }
  return 'OK';
};

export const EXPORT_COMMANDS: LocalCommands = { sync, replconf };
