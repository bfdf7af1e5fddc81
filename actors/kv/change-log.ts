/**
 * The recent changes of a shard, for watchers. It is replicated state. The records are packed into
 * blocks, and the oldest block is dropped when the log is too large or the block is too old.
 */
import { limit } from '../../machines/limits.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { blob, count, list, struct, u32, type ValueOf, view } from '../codec/schema.js';
import {
  HISTORY_BYTES_MAX,
  KEY_RECORD,
  type KeyRecord,
  NO_VALUE,
  recordBytes,
} from './entry-commands.js';
import { PrefixCover } from './prefix-cover.js';

export const BLOCK_BYTES = limit('kv.historyBlockBytes', 16 * 1024, [1, 128]);
const RETENTION_MICROS = 3_600_000_000;
/** For this long the log may exceed its size by a factor, so that watchers survive a burst. */
const BURST_MICROS = 5_000_000;
const BURST_FACTOR = 8;
/** A value above this share of the log is left out, so that it does not displace other changes. */
const VALUE_SHARE = 1 / 4;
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
  readonly #bytesMax: number;
  readonly #blocks: Block[] = [];
  #sizeBytes = 0;

  constructor({ id = 0, bytesMax = 0, prefixes, revisions }: Partial<LogHead> = {}) {
    this.id = id;
    this.#bytesMax = bytesMax;
    this.dropped = new PrefixCover(prefixes, revisions);
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** The bytes beyond the log's normal size. */
  get burstBytes(): number {
    return Math.max(0, this.#sizeBytes - this.#bytesMax);
  }

  /** When all of a burst can be dropped, or Infinity. */
  get dueMicros(): number {
    return this.burstBytes > 0
      ? (this.#blocks.at(-1) as Block).timeMicros + BURST_MICROS
      : Infinity;
  }

  add(change: KeyRecord, timeMicros: number): void {
    const isLarge = this.#isTooLarge(change, timeMicros);
    const record: KeyRecord = isLarge ? { ...change, type: 'largePut', value: NO_VALUE } : change;
    const sizeBytes = recordBytes(record);
    let block = this.#blocks.at(-1);
    if (block === undefined || block.records.sizeBytes + sizeBytes > BLOCK_BYTES()) {
      const records = new ByteWriter(Math.max(BLOCK_BYTES(), sizeBytes));
      block = { records, revision: 0, timeMicros };
      this.#blocks.push(block);
    }
    KEY_RECORD.write(block.records, record);
    block.revision = record.revision;
    block.timeMicros = timeMicros;
    this.#sizeBytes += sizeBytes;
    while (this.#sizeBytes > this.#burstBytesMax) this.#dropOldest();
  }

  /** Drops up to `blocksMax` old blocks. */
  expire(timeMicros: number, blocksMax: number): void {
    for (let left = blocksMax; left > 0 && this.#blocks.length > 0; left--) {
      const ageMicros = timeMicros - (this.#blocks[0] as Block).timeMicros;
      if (ageMicros < (this.burstBytes > 0 ? BURST_MICROS : RETENTION_MICROS)) return;
      this.#dropOldest();
    }
  }

  /**
   * Yields the changes above `after` whose keys start with `prefix`. It calls `skip` for each other
   * change without decoding it, and ends if `skip` returns false.
   */
  *matching(
    after: number,
    prefix: string,
    skip: (revision: number, sizeBytes: number) => boolean,
  ): Generator<KeyRecord> {
    const first = this.#blocks.findLastIndex((block) => block.revision <= after) + 1;
    for (const { records } of this.#blocks.slice(first)) {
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
        else if (!skip(revision, reader.at - start)) return;
      }
    }
  }

  /** Writes the head of a snapshot, and returns its blocks. Later changes do not affect them. */
  freeze(head: ByteWriter): readonly LogBlock[] {
    const sizes = { bytesMax: this.#bytesMax, blockCount: this.#blocks.length };
    LOG_HEAD.write(head, { id: this.id, ...sizes, ...this.dropped });
    return this.#blocks.map((it) => ({ ...it, records: it.records.finishInPlace() }));
  }

  restoreBlock({ records, revision, timeMicros }: LogBlock): void {
    const copy = new ByteWriter(records.length).raw(records);
    this.#blocks.push({ records: copy, revision, timeMicros });
    this.#sizeBytes += records.length;
  }

  get #burstBytesMax(): number {
    return Math.min(BURST_FACTOR * this.#bytesMax, HISTORY_BYTES_MAX());
  }

  /**
   * Each append logs its key's whole value, so one batch of small commands could copy gigabytes.
   * Once the changes of one log time fill the log, further large values are therefore left out.
   */
  #isTooLarge(change: KeyRecord, timeMicros: number): boolean {
    const { length } = change.value;
    if (length > VALUE_SHARE * this.#bytesMax) return true;
    if (length <= CHEAP_VALUE_BYTES || this.#blocks[0]?.timeMicros !== timeMicros) return false;
    return this.#sizeBytes + recordBytes(change) > this.#burstBytesMax;
  }

  #dropOldest(): void {
    const { records } = this.#blocks.shift() as Block;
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
