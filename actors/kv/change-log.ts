/**
 * The recent changes of a shard, for watchers. It is replicated state. The records are packed into
 * blocks, and the oldest block is dropped when the log is too large or the block is too old.
 *
 * For `election.watch`, a lock's holders are logged too, under a reserved key that cannot collide
 * with a user's key.
 */
import { limit } from '../../machines/limits.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { blob, count, list, struct, u32, type ValueOf, view } from '../codec/schema.js';
import {
  HISTORY_BYTES_MAX,
  KEY_RECORD,
  type KeyRecord,
  recordBytes,
  withoutValue,
} from './entry-commands.js';
import { firstIndex } from './key-order.js';
import { type LoggedValues, VALUE_SHARE } from './logged-values.js';
import { PrefixCover } from './prefix-cover.js';
import { BURST_MICROS } from './replaced-values.js';

export const BLOCK_BYTES = limit('kv.historyBlockBytes', 16 * 1024, [1, 128]);
const RETENTION_MICROS = 3_600_000_000;
/** A block has the changes of one such period, so that new changes do not retain old ones. */
const BLOCK_MICROS = 60_000_000;
/** During a burst, the log may exceed its normal size by this factor. */
const BURST_FACTOR = 8;
/** Copying a value of this size costs little compared with the rest of its command. */
const CHEAP_VALUE_BYTES = 16 * 1024;

interface Block {
  readonly records: ByteWriter;
  /** The revision and the log time of the last record. */
  revision: number;
  timeMicros: number;
}

export const LOG_HEAD = struct({
  id: count,
  bytesMax: u32,
  prefixes: list(blob),
  revisions: list(count),
  blockCount: u32,
});
export const LOG_BLOCK = struct({ revision: count, timeMicros: count, records: view });
type LogHead = ValueOf<typeof LOG_HEAD>;
export type LogBlock = ValueOf<typeof LOG_BLOCK>;

export class ChangeLog {
  /**
   * A random number that identifies this history of the shard, or 0 if nothing is recorded yet.
   * Another store has another id, and so does a restored backup of this one.
   */
  readonly id: number;
  /** Summarizes the dropped changes, so that they expire only the cursors that needed them. */
  readonly dropped: PrefixCover;
  readonly bytesMax: number;
  /** Undefined in a log of cluster version 4, which copies the values of all keys. */
  values: LoggedValues | undefined;
  readonly #blocks: Block[] = [];
  #sizeBytes = 0;

  constructor({ id = 0, bytesMax = 0, prefixes, revisions }: Partial<LogHead> = {}) {
    this.id = id;
    this.bytesMax = bytesMax;
    this.dropped = new PrefixCover(prefixes, revisions);
  }

  get burstBytesMax(): number {
    return Math.min(BURST_FACTOR * this.bytesMax, HISTORY_BYTES_MAX());
  }

  get sizeBytes(): number {
    return this.#sizeBytes + (this.values?.sizeBytes ?? 0);
  }

  /** The bytes beyond the normal sizes of the records and the replaced values. */
  get burstBytes(): number {
    return Math.max(0, this.#sizeBytes - this.bytesMax) + (this.values?.burstBytes ?? 0);
  }

  /** When a burst, the oldest block or a replaced value can be dropped, or Infinity. */
  get dueMicros(): number {
    const block = this.#blocks.at(this.#sizeBytes > this.bytesMax ? -1 : 0);
    if (block === undefined) return Infinity;
    return Math.min(block.timeMicros + this.#retentionMicros, this.values?.dueMicros ?? Infinity);
  }

  /** For an append, `previous` is the key's previous revision. */
  add(change: KeyRecord, timeMicros: number, previous?: number): void {
    const record = this.#recordOf(change, timeMicros, previous);
    const sizeBytes = recordBytes(record);
    let block = this.#blocks.at(-1);
    const isFull = block !== undefined && block.records.sizeBytes + sizeBytes > BLOCK_BYTES();
    if (block === undefined || isFull || this.#isPeriodOver(block, timeMicros)) {
      const records = new ByteWriter(Math.max(isFull ? BLOCK_BYTES() : 0, sizeBytes));
      block = { records, revision: 0, timeMicros };
      this.#blocks.push(block);
    }
    KEY_RECORD.write(block.records, record);
    block.revision = record.revision;
    block.timeMicros = timeMicros;
    this.#sizeBytes += sizeBytes;
    while (this.#sizeBytes > this.burstBytesMax) this.#dropOldest();
  }

  /** Drops old replaced values, and up to `blocksMax` old blocks. */
  expire(timeMicros: number, blocksMax: number): void {
    this.values?.expire(timeMicros);
    for (let left = blocksMax; left > 0 && this.#blocks.length > 0; left--) {
      if (timeMicros - (this.#blocks[0] as Block).timeMicros < this.#retentionMicros) return;
      this.#dropOldest();
    }
  }

  /** The record with this revision, if the log has it. */
  find(revision: number): KeyRecord | undefined {
    const bytes = this.#blocks[this.#indexAfter(revision - 1)]?.records.finishInPlace();
    if (bytes === undefined) return undefined;
    // The block's last record has at least this revision, which ends the loop.
    for (const reader = new ByteReader(bytes); ; reader.skip()) {
      const start = reader.at;
      reader.u8();
      reader.skip();
      const found = reader.number();
      if (found === revision) return KEY_RECORD.read(new ByteReader(bytes.subarray(start)));
      if (found > revision) return undefined;
    }
  }

  /**
   * Yields the changes above `after` whose keys start with `prefix`. It calls `skip` for each other
   * change without decoding it, and ends if `skip` returns false.
   */
  *matching(
    after: number,
    prefix: string,
    skip: (revision: number) => boolean,
  ): Generator<KeyRecord> {
    for (const { records } of this.#blocks.slice(this.#indexAfter(after))) {
      const bytes = records.finishInPlace();
      const reader = new ByteReader(bytes);
      while (!reader.isAtEnd) {
        const start = reader.at;
        reader.u8();
        const isMatch = skipKey(reader, bytes, prefix);
        const revision = reader.number();
        reader.skip();
        if (revision <= after) continue;
        if (isMatch) yield KEY_RECORD.read(new ByteReader(bytes.subarray(start)));
        else if (!skip(revision)) return;
      }
    }
  }

  /** Writes the head of a snapshot, and returns its blocks. Later changes do not affect them. */
  freeze(head: ByteWriter): readonly LogBlock[] {
    const sizes = { bytesMax: this.bytesMax, blockCount: this.#blocks.length };
    LOG_HEAD.write(head, { id: this.id, ...sizes, ...this.dropped });
    return this.#blocks.map((it) => ({ ...it, records: it.records.finishInPlace() }));
  }

  restoreBlock({ records, revision, timeMicros }: LogBlock): void {
    const copy = new ByteWriter(records.length).raw(records);
    this.#blocks.push({ records: copy, revision, timeMicros });
    this.#sizeBytes += records.length;
  }

  get #retentionMicros(): number {
    return this.#sizeBytes > this.bytesMax ? BURST_MICROS : RETENTION_MICROS;
  }

  /** The index of the first block that has a change above this revision. */
  #indexAfter(revision: number): number {
    return firstIndex(this.#blocks, (block) => block.revision > revision);
  }

  #isPeriodOver(block: Block, timeMicros: number): boolean {
    if (this.values === undefined) return false;
    return Math.floor(timeMicros / BLOCK_MICROS) > Math.floor(block.timeMicros / BLOCK_MICROS);
  }

  #recordOf(change: KeyRecord, timeMicros: number, previous: number | undefined): KeyRecord {
    if (change.type === 'delete') return change;
    if (this.values !== undefined) return this.values.recordOf(change, previous);
    return this.#isTooLarge(change, timeMicros) ? withoutValue(change) : change;
  }

  /**
   * The rule of cluster version 4. A large value is left out, so that it does not displace other
   * changes. Each append logs its key's whole value, so one batch could copy gigabytes. Once the
   * changes of one log time fill the log, all but cheap values are therefore left out too.
   */
  #isTooLarge(change: KeyRecord, timeMicros: number): boolean {
    const { length } = change.value;
    if (length > VALUE_SHARE * this.bytesMax) return true;
    if (length <= CHEAP_VALUE_BYTES || this.#blocks[0]?.timeMicros !== timeMicros) return false;
    return this.#sizeBytes + recordBytes(change) > this.burstBytesMax;
  }

  #dropOldest(): void {
    const { records, revision } = this.#blocks.shift() as Block;
    this.values?.dropThrough(revision);
    this.#sizeBytes -= records.sizeBytes;
    const reader = new ByteReader(records.finishInPlace());
    while (!reader.isAtEnd) {
      // Unlike `KEY_RECORD.read`, this creates no record and no view of the value.
      reader.u8();
      this.dropped.add(reader.byteString(), reader.number());
      reader.skip();
    }
  }
}

/** Skips a key in the reader's `bytes`, and returns whether it starts with `prefix`. */
function skipKey(reader: ByteReader, bytes: Uint8Array, prefix: string): boolean {
  const start = reader.at + 4;
  reader.skip();
  if (reader.at - start < prefix.length) return false;
  for (let at = 0; at < prefix.length; at++) {
    if (bytes[start + at] !== prefix.charCodeAt(at)) return false;
  }
  return true;
}
