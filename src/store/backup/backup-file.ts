/**
 * The format of a backup file, with its only writer and its only reader. Both stream, and hold one
 * record at a time. Integers are little-endian. docs/inside/storage.md describes the records.
 *
 *     file    magic 8 · version 4 · records
 *     record  kind 1 · length 4 · `length` bytes
 */
import { createHash } from 'node:crypto';
import { closeSync, openSync } from 'node:fs';
import { PassThrough, pipeline } from 'node:stream';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import type { Watermarks } from '../../../actors/rsm/backup-protocol.js';
import { readFully } from '../../runtime/storage/files/full-transfers.js';
import { interrupted, onAbort } from '../../runtime/support/aborted.js';
import { ConclaveError, messageWithRemedy } from '../../runtime/support/errors.js';
import { nextTurn } from '../../runtime/support/timers.js';

/** "CONCBAK" and a non-ASCII byte, which a transfer in text mode would alter. */
const MAGIC = Buffer.from('CONCBAK\x8a', 'latin1');
/** The file's version is the cluster version of its data, or 1 if that is below this one. */
const FIRST_RECORDED_VERSION = 7;
const FILE_HEAD_BYTES = MAGIC.length + 4;
const RECORD_HEAD_BYTES = 5;
const RECORD_BYTES_MAX = 1024 * 1024;

/** A `BackupHeader` as JSON. A later header discards all records before it. */
const HEADER = 1;
/** No bytes. Starts the snapshot of the next shard. */
const SHARD = 2;
/** Part of a shard's snapshot. */
const DATA = 3;
/** The SHA-256 of all bytes before this record. It is the last record. */
const END = 4;

/** The `content` of a store that `startReplicated` runs. */
export const USER_CONTENT = 'state machine';

/** A restored store counts its downtime from `unixMicros`. */
export interface BackupHeader extends Watermarks {
  /** See `Content.name`. */
  readonly content: string;
  readonly shards: number;
  readonly isSharded: boolean;
  /** The Unix time in milliseconds of the capture. An export has that of its last entry. */
  readonly createdMs: number;
  /** See `BackupInfo.clusterId`. */
  readonly cluster?: string | undefined;
  /** The id of a single server's store; see `store-id.ts`. Absent below cluster version 7. */
  readonly store?: string | undefined;
}

/**
 * A summary of a backup.
 *
 * @example
 * const { sizeBytes, createdAt } = await store.backup('store.backup');
 */
export interface BackupInfo {
  /** The kind of store: `redis`, `kv`, `durable` or `state machine`. */
  readonly content: string;
  /** The number of shards, which is 1 for an unsharded store. */
  readonly shards: number;
  /** The time at which the backup was taken, as ISO 8601. */
  readonly createdAt: string;
  readonly sizeBytes: number;
  /** The checksum that the file ends with, in hexadecimal. */
  readonly checksum: string;
  /** The id of the cluster that it was taken of. Absent for a single server, and in old files. */
  readonly clusterId?: string;
}

/** The result of reading a whole file. */
export interface VerifiedBackup {
  readonly header: BackupHeader;
  readonly info: BackupInfo;
  /** The offset of each shard's first data record. */
  readonly offsets: readonly number[];
}

function infoOf(header: BackupHeader, sizeBytes: number, digest: Buffer): BackupInfo {
  const { content, shards, createdMs, cluster } = header;
  const createdAt = new Date(createdMs).toISOString();
  const info = { content, shards, createdAt, sizeBytes, checksum: digest.toString('hex') };
  return cluster === undefined ? info : { ...info, clusterId: cluster };
}

/** The bytes of a backup file. The generator returns the backup's summary. */
export type BackupStream = AsyncGenerator<Uint8Array, BackupInfo>;

/** Encodes a file. The caller must write all returned bytes, in order. */
export class BackupEncoder {
  readonly #hash = createHash('sha256');
  #sizeBytes = 0;
  #header: BackupHeader | undefined;
  #version: number | undefined;

  /**
   * Starts the backup, or starts it again after a failed attempt. Throws `BUSY` if the data now
   * needs another version of the file, because the file's first bytes are already written.
   */
  begin(header: BackupHeader, clusterVersion = CLUSTER_VERSION): Uint8Array {
    const version = fileVersionOf(clusterVersion);
    const isFirst = this.#version === undefined;
    if (!isFirst && version !== this.#version) {
      throw new ConclaveError('BUSY', 'the cluster version rose during the backup: try again');
    }
    this.#version = version;
    this.#header = header;
    const record = recordOf(HEADER, Buffer.from(JSON.stringify(header)));
    return this.#count(isFirst ? Buffer.concat([fileHead(version), record]) : record);
  }

  /** Starts the next shard. Shards are written in ascending order. */
  shard(): Uint8Array {
    return this.#count(recordOf(SHARD, new Uint8Array()));
  }

  *data(bytes: Uint8Array): Generator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += RECORD_BYTES_MAX) {
      yield this.#count(recordOf(DATA, bytes.subarray(at, at + RECORD_BYTES_MAX)));
    }
  }

  *end(): Generator<Uint8Array, BackupInfo> {
    const digest = this.#hash.digest();
    const record = recordOf(END, digest);
    yield record;
    return infoOf(this.#header as BackupHeader, this.#sizeBytes + record.length, digest);
  }

  #count(bytes: Uint8Array): Uint8Array {
    this.#hash.update(bytes);
    this.#sizeBytes += bytes.length;
    return bytes;
  }
}

function fileVersionOf(clusterVersion: number): number {
  return clusterVersion < FIRST_RECORDED_VERSION ? 1 : clusterVersion;
}

function fileHead(version: number): Buffer {
  const head = Buffer.concat([MAGIC], FILE_HEAD_BYTES);
  head.writeUInt32LE(version, MAGIC.length);
  return head;
}

function recordOf(kind: number, body: Uint8Array): Buffer {
  const record = Buffer.allocUnsafe(RECORD_HEAD_BYTES + body.length);
  record.writeUInt32LE(body.length, record.writeUInt8(kind));
  record.set(body, RECORD_HEAD_BYTES);
  return record;
}

/** Says what to do with a file of another format, given its first bytes. */
function remedyFor(magic: Buffer): string {
  const start = magic.toString('latin1');
  if (start.startsWith('\x1f\x8b')) {
    return "it is compressed with gzip. Decompress it, or pipe 'gunzip < FILE' to 'restore -'";
  }
  const copy = 'Load it into redis-server, and copy the keys as docs/operating/from-redis.md shows';
  if (/^(REDIS|VALKEY)\d/.test(start)) return `it is a Redis RDB file. ${copy}`;
  if (/^(\*\d+\r\n\$|#TS:)/.test(start)) return `it is a Redis AOF. ${copy}`;
  return "use a file that 'conclave admin backup' or backup() wrote";
}

/**
 * Checks a whole backup. The generator yields the number of bytes that it needs next, and receives
 * them. It receives fewer only at the end of the input. `name` is the backup's name in messages.
 */
function* check(name: string): Generator<number, VerifiedBackup, Buffer> {
  const corrupt = (why: string): ConclaveError => {
    const message = `${name} is corrupt: ${why}. Use another copy, or another backup`;
    return new ConclaveError('DATA_CORRUPT', message);
  };
  function* take(length: number): Generator<number, Buffer, Buffer> {
    const bytes = yield length;
    if (bytes.length < length) throw corrupt('it is truncated');
    return bytes;
  }
  const magic = yield MAGIC.length;
  if (!magic.equals(MAGIC.subarray(0, magic.length))) {
    throw new ConclaveError('INPUT', `${name} is not a Conclave backup: ${remedyFor(magic)}`);
  }
  const version = (yield* take(FILE_HEAD_BYTES - MAGIC.length)).readUInt32LE();
  if (version > CLUSTER_VERSION || version !== fileVersionOf(version)) {
    throw new ConclaveError(
      'DATA_VERSION',
      `${name} has version ${version} of the backup format, and this release reads ` +
        `versions up to ${CLUSTER_VERSION}: use the release that wrote it`,
    );
  }
  const hash = createHash('sha256').update(fileHead(version));
  let headerText: string | undefined;
  let offsets: number[] = [];
  for (let at = FILE_HEAD_BYTES; ;) {
    const head = yield* take(RECORD_HEAD_BYTES);
    const [kind, length] = [head.readUInt8(0), head.readUInt32LE(1)];
    if (kind < HEADER || kind > END || length > RECORD_BYTES_MAX) {
      throw corrupt(`the record at byte ${at} is invalid`);
    }
    if (kind !== END) hash.update(head);
    const body = yield* take(length);
    at += RECORD_HEAD_BYTES + length;
    if (kind === END) {
      const digest = hash.digest();
      if (!digest.equals(body)) throw corrupt('its checksum does not match');
      if ((yield 1).length > 0) throw corrupt('other data follows its checksum');
      const header = JSON.parse(headerText ?? '{}') as BackupHeader;
      if (header.shards !== offsets.length) throw corrupt('it lacks shards');
      return { header, offsets, info: infoOf(header, at, digest) };
    }
    hash.update(body);
    if (kind === HEADER) [headerText, offsets] = [body.toString(), []];
    else if (kind === SHARD) offsets.push(at);
  }
}

/** An open backup file. Methods throw `INPUT`, `DATA_CORRUPT` or `DATA_VERSION`. */
export class BackupReader {
  readonly #name: string;
  readonly #fd: number;
  readonly #buffer = Buffer.allocUnsafe(RECORD_BYTES_MAX);

  /** `name` is the file's name in messages. */
  constructor(path: string, name = path) {
    this.#name = name;
    this.#fd = this.#guard(() => openSync(path, 'r'));
  }

  /** Checks the whole file. It yields after each read, so that the caller can do other work. */
  *verify(): Generator<void, VerifiedBackup> {
    const checker = check(this.#name);
    let step = checker.next();
    for (let at = 0; step.done !== true; yield) {
      const bytes = this.#read(at, step.value);
      at += bytes.length;
      step = checker.next(bytes);
    }
    return step.value;
  }

  /**
   * Reads the first header, without checking the rest of the file. Returns undefined unless the
   * file starts like a backup of a known version.
   */
  firstHeader(): BackupHeader | undefined {
    const headerAt = FILE_HEAD_BYTES + RECORD_HEAD_BYTES;
    const head = this.#read(0, headerAt);
    if (head.length < headerAt || !head.subarray(0, MAGIC.length).equals(MAGIC)) return undefined;
    const length = head.readUInt32LE(FILE_HEAD_BYTES + 1);
    const isKnown = head.readUInt32LE(MAGIC.length) <= CLUSTER_VERSION;
    if (!isKnown || head[FILE_HEAD_BYTES] !== HEADER || length > RECORD_BYTES_MAX) return undefined;
    const text = this.#read(headerAt, length).toString();
    try {
      const header = JSON.parse(text) as BackupHeader | null;
      return typeof header?.content === 'string' ? header : undefined;
    } catch {
      return undefined;
    }
  }

  /** Reads a shard's snapshot from a verified file. Each piece is valid until the next is read. */
  *shardAt(offset: number): Generator<Uint8Array> {
    for (let at = offset; ;) {
      const head = this.#read(at, RECORD_HEAD_BYTES);
      const [kind, length] = [head.readUInt8(0), head.readUInt32LE(1)];
      if (kind !== DATA) return;
      yield this.#read(at + RECORD_HEAD_BYTES, length);
      at += RECORD_HEAD_BYTES + length;
    }
  }

  close(): void {
    closeSync(this.#fd);
  }

  /** Returns fewer than `length` bytes only at the end of the file. The next read reuses them. */
  #read(position: number, length: number): Buffer {
    const buffer = this.#buffer.subarray(0, length);
    const count = this.#guard(() => readFully(this.#fd, buffer, position));
    return buffer.subarray(0, count);
  }

  #guard<T>(run: () => T): T {
    try {
      return run();
    } catch (cause) {
      throw unreadable(this.#name, cause);
    }
  }
}

function unreadable(name: string, cause: unknown): ConclaveError {
  return new ConclaveError('INPUT', `cannot read ${name}: ${messageWithRemedy(cause)}`, { cause });
}

/** Passes a stream's bytes on, and checks them. Throws the errors of `verifyFile`. */
export async function* verifyStream(
  source: AsyncIterable<Uint8Array | string>,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array, VerifiedBackup> {
  const name = 'the backup';
  // Destroying this stream ends the loop below, even if the source has stalled.
  const pieces = pipeline(source, new PassThrough(), () => {});
  const unsubscribe = onAbort(signal, () => pieces.destroy());
  const checker = check(name);
  let step = checker.next();
  let rest = Buffer.alloc(0);
  try {
    signal?.throwIfAborted();
    for await (const piece of pieces) {
      rest = Buffer.concat([rest, piece]);
      while (step.done !== true && step.value <= rest.length) {
        const length = step.value;
        step = checker.next(rest.subarray(0, length));
        rest = rest.subarray(length);
      }
      yield piece;
    }
    for (; step.done !== true; rest = Buffer.alloc(0)) step = checker.next(rest);
    return step.value;
  } catch (cause) {
    if (signal?.aborted) throw interrupted(`the check of ${name} was aborted`, signal);
    throw cause instanceof ConclaveError ? cause : unreadable(name, cause);
  } finally {
    unsubscribe();
    pieces.destroy();
  }
}

/** Checks a whole file without blocking the thread. Rejects with the errors of `BackupReader`. */
export async function verifyFile(
  path: string,
  { name = path, signal }: { name?: string; signal?: AbortSignal | undefined } = {},
): Promise<VerifiedBackup> {
  const reader = new BackupReader(path, name);
  try {
    for (const steps = reader.verify(); ; await nextTurn()) {
      if (signal?.aborted) throw interrupted(`the check of ${name} was aborted`, signal);
      const step = steps.next();
      if (step.done === true) return step.value;
    }
  } finally {
    reader.close();
  }
}
