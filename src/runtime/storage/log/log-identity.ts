/**
 * The record of a replica's log: its id, its newest segment and its synced end. A log that was cut
 * short looks like one that a crash has torn, and only this record tells them apart. The code is
 * pure: `disk-log-identity.ts` gives it a real file, and the simulator gives it a disk with faults.
 *
 *     log id 8 · segment 4 · synced end 8 · crc 4        (little-endian, stored twice)
 *
 * The record is overwritten after a batch is durable, and no write waits for the record's own sync.
 * After a power failure it can therefore be behind the log, but never ahead. An interrupted write
 * leaves one of the two copies valid.
 */
import { ConclaveError } from '../../support/errors.js';
import type { Crc32 } from './crc32.js';
import { LOG_ID_BYTES, type SegmentHeader } from './log-format.js';

const SEGMENT_AT = 8;
const END_AT = 12;
const CRC_AT = 20;
const COPY_BYTES = 24;
/** The record of cluster version 4: the log's id and its newest segment. */
const TEXT_RECORD = /^([0-9a-f]{16}) (\d{10})\n$/;
/** The longest backoff after failed writes of the record, counted in batches of the log. */
const BACKOFF_BATCHES_MAX = 1024;

export interface LogIdentity {
  readonly logId: Uint8Array;
  /** The number of the newest segment. 0 accepts any log, whatever its id. */
  readonly segment: number;
  /** The records below this sequence number are durable. 0 if unknown, as without fsync. */
  readonly syncedEnd: number;
}

export const ANY_LOG: LogIdentity = {
  logId: new Uint8Array(LOG_ID_BYTES),
  segment: 0,
  syncedEnd: 0,
};

export function encodeLogIdentity(identity: LogIdentity, crc: Crc32): Uint8Array {
  return new IdentityBuffer().encode(identity, crc);
}

/** Returns undefined if no copy is valid. */
export function decodeLogIdentity(bytes: Uint8Array, crc: Crc32): LogIdentity | undefined {
  for (const at of [0, COPY_BYTES].filter((it) => it + COPY_BYTES <= bytes.length)) {
    const view = new DataView(bytes.buffer, bytes.byteOffset + at);
    if (view.getUint32(CRC_AT, true) !== crc(bytes.subarray(at, at + CRC_AT))) continue;
    return {
      logId: bytes.subarray(at, at + LOG_ID_BYTES),
      segment: view.getUint32(SEGMENT_AT, true),
      syncedEnd: view.getFloat64(END_AT, true),
    };
  }
  const [, id, segment] = TEXT_RECORD.exec(new TextDecoder().decode(bytes)) ?? [];
  if (id === undefined) return undefined;
  const logId = Uint8Array.from(id.match(/../g) ?? [], (it) => Number.parseInt(it, 16));
  return { logId, segment: Number(segment), syncedEnd: 0 };
}

/** A reusable buffer, because a record is encoded after every batch. */
class IdentityBuffer {
  readonly #bytes = new Uint8Array(2 * COPY_BYTES);
  readonly #view = new DataView(this.#bytes.buffer);
  readonly #fields = this.#bytes.subarray(0, CRC_AT);

  encode({ logId, segment, syncedEnd }: LogIdentity, crc: Crc32): Uint8Array {
    this.#bytes.set(logId);
    this.#view.setUint32(SEGMENT_AT, segment, true);
    this.#view.setFloat64(END_AT, syncedEnd, true);
    this.#view.setUint32(CRC_AT, crc(this.#fields), true);
    return this.#bytes.copyWithin(COPY_BYTES, 0, COPY_BYTES);
  }
}

/** The file that holds the record. The caller may reuse the bytes that it has written. */
export interface LogIdentityFile {
  /** The path to use in messages. */
  readonly path: string;
  /** The first read of an incarnation. Returns no bytes if the file is empty or missing. */
  read(): Uint8Array;
  /** A later read. Returns undefined after an error that says nothing about the file. */
  reread(): Uint8Array | undefined;
  /** Replaces the contents atomically and durably. */
  replace(bytes: Uint8Array): void;
  /** Writes in place, and does not wait for the disk. */
  overwrite(bytes: Uint8Array): void;
  /** Tries to make `overwrite` durable. Never throws. */
  sync(): void;
}

/**
 * The record of a log that is still being prepared.
 * @internal
 */
export class MemoryIdentityFile implements LogIdentityFile {
  readonly path: string = 'the log identity';
  protected bytes: Uint8Array = new Uint8Array(0);

  read(): Uint8Array {
    return this.bytes.slice();
  }

  reread(): Uint8Array {
    return this.read();
  }

  replace(bytes: Uint8Array): void {
    this.overwrite(bytes);
    this.sync();
  }

  overwrite(bytes: Uint8Array): void {
    this.bytes = bytes.slice();
  }

  sync(): void {}
}

/**
 * Keeps the record up to date while a log is open.
 * @internal
 */
export class LogIdentityRecorder {
  readonly #file: LogIdentityFile;
  readonly #crc: Crc32;
  readonly #buffer = new IdentityBuffer();
  #stored: LogIdentity | undefined;
  /** Both copies are valid, so an interrupted write in place cannot destroy the record. */
  #hasBothCopies: boolean;
  /** The latest durable state of the log. It is ahead of the record after a failed write. */
  #latest: Parameters<LogIdentityRecorder['record']> | undefined;
  /** Replacing the file costs several syncs, so repeated failures skip more and more batches. */
  #backoffBatches = 0;
  #batchesToSkip = 0;

  constructor(file: LogIdentityFile, crc: Crc32) {
    this.#file = file;
    this.#crc = crc;
    const bytes = file.read();
    this.#stored = decodeLogIdentity(bytes, crc);
    const expected = this.#stored && this.#buffer.encode(this.#stored, crc);
    this.#hasBothCopies = expected?.every((byte, at) => bytes[at] === byte) === true;
  }

  /** See `LogIdentity.syncedEnd`. */
  get syncedEnd(): number {
    return this.#stored?.syncedEnd ?? 0;
  }

  /**
   * Records a durable state of the log. An error is ignored, because the previous record still
   * holds, with two exceptions. The first record must be durable, or the replica could start empty
   * again. So must the removal of the end when fsync is switched off, or the holes that a power
   * failure leaves would count as corruption.
   */
  record(header: SegmentHeader, syncedEnd: number): void {
    this.#latest = [header, syncedEnd];
    const { logId, number: segment } = header;
    const next = { logId, segment, syncedEnd };
    const stored = this.#stored;
    const isSame = next.segment === stored?.segment && next.syncedEnd === stored.syncedEnd;
    if (isSame && this.#hasBothCopies) return;
    const bytes = this.#buffer.encode(next, this.#crc);
    const mustBeDurable = stored === undefined || next.syncedEnd < stored.syncedEnd;
    if (!mustBeDurable && this.#batchesToSkip > 0) {
      this.#batchesToSkip--;
      return;
    }
    try {
      if (mustBeDurable || !this.#tryOverwrite(bytes)) this.#file.replace(bytes);
      this.#stored = next;
      this.#hasBothCopies = true;
      this.#backoffBatches = 0;
    } catch (error) {
      if (mustBeDurable) throw error;
      this.#batchesToSkip = this.#backoffBatches;
      this.#backoffBatches = Math.min(2 * this.#backoffBatches + 1, BACKOFF_BATCHES_MAX);
    }
  }

  /** Throws `DATA_CORRUPT` if the file has lost this log's record. */
  assertPresent(): void {
    const bytes = this.#file.reread();
    if (bytes === undefined) return;
    const found = decodeLogIdentity(bytes, this.#crc);
    const isOwn = found?.logId.every((byte, at) => byte === this.#latest?.[0].logId[at]);
    if (isOwn || found?.segment === ANY_LOG.segment) return;
    const problem = `${this.#file.path} was deleted or overwritten while in use`;
    throw new ConclaveError('DATA_CORRUPT', problem);
  }

  /** Call at a clean stop. Also writes a record whose write has failed. */
  sync(): void {
    this.#batchesToSkip = 0;
    if (this.#latest !== undefined) this.record(...this.#latest);
    this.#file.sync();
  }

  #tryOverwrite(bytes: Uint8Array): boolean {
    try {
      if (this.#hasBothCopies) this.#file.overwrite(bytes);
    } catch {
      // Replacing a deleted file would hide the fault, which may have hit idle replicas too.
      this.assertPresent();
      this.#hasBothCopies = false;
    }
    return this.#hasBothCopies;
  }
}
