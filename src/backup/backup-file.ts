/**
 * The format of a backup file, with its only writer and its only reader. Both stream, and hold one
 * record at a time. Integers are little-endian. docs/inside/backup.md describes the records.
 *
 *     file    magic 8 · version 4 · records
 *     record  kind 1 · length 4 · `length` bytes
 */
import { createHash } from 'node:crypto';
import { closeSync, openSync, readSync } from 'node:fs';
import type { Capture } from '../../actors/rsm/backup-protocol.js';
import { interrupted } from '../support/aborted.js';
import { ConclaveError, messageOf } from '../support/errors.js';
import { nextTurn } from '../support/timers.js';

/** "CONCBAK" and a non-ASCII byte, which a transfer in text mode would alter. */
const MAGIC = Buffer.from('CONCBAK\x8a', 'latin1');
const VERSION = 1;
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

export interface BackupHeader {
  /** See `Content.name`. */
  readonly content: string;
  readonly shards: number;
  readonly isSharded: boolean;
  /** The Unix time in milliseconds at which the backup was taken. */
  readonly createdMs: number;
  /** See `Capture`. A restored store counts its downtime from this time. */
  readonly unixMicros: number;
  readonly lagMicros: number;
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
}

/** The result of reading a whole file. */
export interface VerifiedBackup {
  readonly header: BackupHeader;
  readonly info: BackupInfo;
  /** The offset of each shard's first data record. */
  readonly offsets: readonly number[];
}

/** The header's time, from the times of all groups. */
export function latestTime(groups: readonly Omit<Capture, 'shards'>[]): Omit<Capture, 'shards'> {
  // JSON cannot represent an infinite lag.
  const lagMicros = Math.min(
    Number.MAX_SAFE_INTEGER,
    Math.max(...groups.map((it) => it.lagMicros)),
  );
  return { unixMicros: Math.max(0, ...groups.map((it) => it.unixMicros)), lagMicros };
}

function infoOf(header: BackupHeader, sizeBytes: number, digest: Buffer): BackupInfo {
  const { content, shards, createdMs } = header;
  const createdAt = new Date(createdMs).toISOString();
  return { content, shards, createdAt, sizeBytes, checksum: digest.toString('hex') };
}

/** The bytes of a backup file. The generator returns the backup's summary. */
export type BackupStream = AsyncGenerator<Uint8Array, BackupInfo>;

/** Encodes a file. The caller must write all returned bytes, in order. */
export class BackupEncoder {
  readonly #hash = createHash('sha256');
  #sizeBytes = 0;
  #header: BackupHeader | undefined;

  /** Starts the backup, or starts it again after a failed attempt. */
  begin(header: BackupHeader): Uint8Array {
    const record = recordOf(HEADER, Buffer.from(JSON.stringify(header)));
    const isFirst = this.#header === undefined;
    this.#header = header;
    return this.#count(isFirst ? Buffer.concat([fileHead(), record]) : record);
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

function fileHead(): Buffer {
  const head = Buffer.concat([MAGIC], FILE_HEAD_BYTES);
  head.writeUInt32LE(VERSION, MAGIC.length);
  return head;
}

function recordOf(kind: number, body: Uint8Array): Buffer {
  const record = Buffer.allocUnsafe(RECORD_HEAD_BYTES + body.length);
  record.writeUInt32LE(body.length, record.writeUInt8(kind));
  record.set(body, RECORD_HEAD_BYTES);
  return record;
}

/** An open backup file. Methods throw `INPUT`, `DATA_CORRUPT` or `DATA_VERSION`. */
export class BackupReader {
  readonly #name: string;
  readonly #fd: number;
  readonly #buffer = Buffer.allocUnsafe(RECORD_HEAD_BYTES + RECORD_BYTES_MAX);

  /** `name` is the file's name in messages. */
  constructor(path: string, name = path) {
    this.#name = name;
    this.#fd = this.#guard(() => openSync(path, 'r'));
  }

  /** Checks the whole file. It yields after each record, so that the caller can do other work. */
  *verify(): Generator<void, VerifiedBackup> {
    const hash = createHash('sha256').update(this.#checkHead());
    let headerText: string | undefined;
    let offsets: number[] = [];
    for (let at = FILE_HEAD_BYTES; ; yield) {
      const record = this.#recordAt(at);
      const body = record.subarray(RECORD_HEAD_BYTES);
      at += record.length;
      if (record[0] === END) {
        const digest = hash.digest();
        if (!digest.equals(body)) throw this.#corrupt('its checksum does not match');
        if (this.#read(at, 0, 1) > 0) throw this.#corrupt('other data follows its checksum');
        const header = JSON.parse(headerText ?? '{}') as BackupHeader;
        if (header.shards !== offsets.length) throw this.#corrupt('it lacks shards');
        return { header, offsets, info: infoOf(header, at, digest) };
      }
      hash.update(record);
      if (record[0] === HEADER) [headerText, offsets] = [body.toString(), []];
      else if (record[0] === SHARD) offsets.push(at);
    }
  }

  /** Reads a shard's snapshot. Each piece is valid until the next one is read. */
  *shardAt(offset: number): Generator<Uint8Array> {
    for (let at = offset; ; ) {
      const record = this.#recordAt(at);
      if (record[0] !== DATA) return;
      at += record.length;
      yield record.subarray(RECORD_HEAD_BYTES);
    }
  }

  close(): void {
    closeSync(this.#fd);
  }

  #checkHead(): Buffer {
    const head = this.#buffer.subarray(0, this.#read(0, 0, FILE_HEAD_BYTES));
    const magic = head.subarray(0, MAGIC.length);
    if (!magic.equals(MAGIC.subarray(0, magic.length))) {
      const remedy = "use a file that 'conclave admin backup' or backup() wrote";
      throw new ConclaveError('INPUT', `${this.#name} is not a Conclave backup: ${remedy}`);
    }
    if (head.length < FILE_HEAD_BYTES) throw this.#corrupt('it is truncated');
    const version = head.readUInt32LE(MAGIC.length);
    if (version === VERSION) return head;
    throw new ConclaveError(
      'DATA_VERSION',
      `${this.#name} has version ${version} of the backup format, and this release reads ` +
        `version ${VERSION}: use the release that wrote it`,
    );
  }

  #recordAt(at: number): Buffer {
    const buffer = this.#buffer;
    if (this.#read(at, 0, RECORD_HEAD_BYTES) < RECORD_HEAD_BYTES) {
      throw this.#corrupt('it is truncated');
    }
    const [kind, length] = [buffer.readUInt8(0), buffer.readUInt32LE(1)];
    if (kind < HEADER || kind > END || length > RECORD_BYTES_MAX) {
      throw this.#corrupt(`the record at byte ${at} is invalid`);
    }
    if (this.#read(at + RECORD_HEAD_BYTES, RECORD_HEAD_BYTES, length) < length) {
      throw this.#corrupt('it is truncated');
    }
    return buffer.subarray(0, RECORD_HEAD_BYTES + length);
  }

  /** Reads into the buffer. Returns less than `length` only at the end of the file. */
  #read(position: number, offset: number, length: number): number {
    let done = 0;
    for (let count = 1; done < length && count > 0; done += count) {
      const from = done;
      count = this.#guard(() => {
        return readSync(this.#fd, this.#buffer, offset + from, length - from, position + from);
      });
    }
    return done;
  }

  #guard<T>(run: () => T): T {
    try {
      return run();
    } catch (cause) {
      throw new ConclaveError('INPUT', `cannot read ${this.#name}: ${messageOf(cause)}`, { cause });
    }
  }

  #corrupt(why: string): ConclaveError {
    const message = `${this.#name} is corrupt: ${why}. Use another copy, or another backup`;
    return new ConclaveError('DATA_CORRUPT', message);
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
