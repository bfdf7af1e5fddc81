/**
 * Collects the pairs that a map attempt emits. They go into a memory buffer, which spills to disk
 * as a sorted run whenever it is full. At the end all runs are merged into one file with a sorted
 * section per partition (MapReduce §3.1, §4.2, §4.3).
 *
 * A spill runs inside `emit`, but belongs to no record. A failed spill fails the attempt even if
 * `map` catches the error, and never causes a record to be skipped.
 *
 * With `combine = 'sum'`, a hash table adds up the counts first. `indexer` uses that table to drop
 * a file's repeated words. `sort` does not use it, and adds up equal lines after sorting. `sort`
 * and jobs without a combiner get smaller splits, which rarely spill.
 *
 * While a module emits one value many times, as in `emit(word, 1)`, the table counts equal pairs. A
 * run stores them once with their number, and `reduce` still receives each value.
 */
import { join } from 'node:path';
import type { AttemptId, JobSpec, ResultFile } from '../../../../machines/mapreduce/job-spec.js';
import { type App, type Combine, type ValueKind, valueKind } from '../app.js';
import { CountingArgument } from '../counting-argument.js';
import {
  describeType,
  integerOrUndefined,
  quoted,
  requireText,
  requireUnicode,
  textOrUndefined,
} from '../output-line.js';
import { combinedValue } from '../reduce-result.js';
import { ByteBlock, textOf } from './byte-block.js';
import { ByteTable, TABLE_KEYS_MAX } from './byte-table.js';
import { Groups } from './groups.js';
import { Merge } from './merge.js';
import { mergeSections, type Section } from './merge-sections.js';
import { PairBuffer, type SortedBuffer } from './pair-buffer.js';
import { makePartitioner } from './partition.js';
import {
  COUNT_MAX,
  NUMBER_BYTES,
  REPEATS_MAX,
  type RecordStream,
  type Value,
  writeText,
  writeValue,
} from './record-stream.js';
import { makeScratch, RunWriter } from './run-writer.js';

const LINE_FEED = 10;
/** The shares of the memory limit for the hash table, and for reading spills. */
const TABLE_SHARES = { sums: 1 / 2, distinct: 1 / 2, repeats: 1 / 8, none: 0 };
const MERGE_SHARE = 1 / 16;

/**
 * The purpose of the hash table that keys pass before they reach the buffer:
 *
 * - `sums`: it adds up the counts of `combine = 'sum'`.
 * - `distinct`: it drops a file's repeated keys, for an app with `valueOfFile`.
 * - `repeats`: it counts equal pairs while the value stays the same, as with `emit(word, 1)`. They
 *   are sorted as one pair, and `reduce` still receives every value in order. The attempt changes
 *   to `none` if the table does not halve the number of pairs.
 */
type TableUse = 'sums' | 'distinct' | 'repeats' | 'none';

function tableUseOf(app: App, isSumming: boolean): TableUse {
  if (app.valueOfFile !== undefined) return 'distinct';
  // Most lines of `sort` are distinct, so it is faster to add up their counts after sorting.
  if (isSumming) return app.output === 'keys' ? 'none' : 'sums';
  // A `partition` function may spread the pairs of one key, so it must see each of them.
  return app.mapBytes === undefined && app.partition === undefined ? 'repeats' : 'none';
}

export interface MapOutputOptions {
  readonly app: App;
  readonly job: JobSpec;
  readonly id: AttemptId;
  /** The directory for spilled runs. The caller removes it. */
  readonly scratch: string;
  /** Where the result is written. */
  readonly path: string;
  /** The attempt's `ProgressWriter`. */
  readonly progress: { addStep(): void; withoutRecord(run: () => void): void };
}

/**
 * The memory of this thread's last successful attempt. It is reused because growing a new table, or
 * writing to new pages, costs as much as filling them.
 */
let spare: { readonly table: ByteTable; readonly block: ByteBlock } | undefined;

/** Lets the garbage collector free the buffers that this thread keeps for its next map attempt. */
export function releaseMapBuffers(): void {
  spare = undefined;
}

export class MapOutput {
  readonly #options: MapOutputOptions;
  readonly #kind: ValueKind;
  /** The combiner is `'sum'`. */
  readonly #isSumming: boolean;
  #tableUse: TableUse;
  /** With `distinct` and `repeats`, the value of all keys in the table. */
  #tableValue: Value = '';
  /** With `repeats`, the number of pairs that the table has counted. */
  #tablePairs = 0;
  readonly #table: ByteTable;
  readonly #tableBytesMax: number;
  readonly #pairs: PairBuffer;
  /** The keys of built-in apps are words or lines, and cannot contain a line feed. */
  readonly #checksKeyBytes: boolean;
  /** Scratch space for encoding a string key before it is added to the table. */
  #keyBytes = Buffer.allocUnsafeSlow(256);
  /** The sections of each spill, one per partition. */
  readonly #spills: ResultFile[][] = [];
  /** The first error of `#movePairs`. */
  #failure: { readonly error: unknown } | undefined;
  readonly #onStep = (): void => this.#options.progress.addStep();

  constructor(options: MapOutputOptions) {
    const { app, job } = options;
    this.#options = options;
    this.#kind = valueKind(app, job.combine);
    this.#isSumming = app.combine === 'sum' && job.combine;
    this.#tableUse = tableUseOf(app, this.#isSumming);
    this.#table = spare?.table ?? new ByteTable();
    this.#table.clear();
    const tableShare = TABLE_SHARES[this.#tableUse];
    this.#tableBytesMax = job.memoryBytes * tableShare;
    this.#pairs = new PairBuffer({
      capacityBytes: Math.floor(job.memoryBytes * (1 - MERGE_SHARE - tableShare)),
      partitions: job.reduces,
      partitionOf: makePartitioner(job, app),
      hasRanges: job.partitioning.type === 'ranges',
      onFull: () => this.#movePairs(() => this.#spill()),
      spare: spare?.block,
    });
    spare = undefined;
    this.#checksKeyBytes = job.format === 'text' && job.app.type === 'module';
  }

  /** The number of times that the buffer has spilled to disk. */
  get spills(): number {
    return this.#spills.length;
  }

  /** Call this before the pairs of each split. */
  beginFile(file: string): void {
    const { valueOfFile } = this.#options.app;
    if (valueOfFile === undefined) return;
    this.#tableValue = valueOfFile(file);
    this.#table.clear();
  }

  emitText(key: unknown, value: unknown): void {
    const keyText = this.checkedKey(key);
    this.addChecked(keyText, this.checkedValue(keyText, value));
  }

  /** Returns an emitted key as text. Throws if the output cannot hold it. */
  checkedKey(key: unknown): string {
    return this.#checked(textOrUndefined(key) ?? refuseType(key, 'map emitted a key'), 'key');
  }

  /** Returns an emitted value, as a count if the combiner is `'sum'`. Throws if it is invalid. */
  checkedValue(key: string, value: unknown): Value {
    if (this.#isSumming) return requireCount(value, key);
    if (typeof value === 'number') return value;
    // The values of `'sum'` are numbers even if the job has turned its combiner off.
    const count = this.#options.app.combine === 'sum' ? integerOrUndefined(value) : undefined;
    if (count !== undefined) return count;
    if (typeof value === 'string') return this.#checked(value, 'value', key);
    return refuseType(value, `map emitted, for the key ${quoted(key)}, a value`);
  }

  /** Adds the results of `checkedKey` and `checkedValue`. */
  addChecked(key: string, value: Value): void {
    if (this.#isSumming) this.#addCount(key, value as number);
    else if (this.#tableUse === 'repeats') this.#addRepeat(key, value);
    else this.#pairs.addText(key, value);
  }

  emitBytes(block: ByteBlock, start: number, end: number, count: number): void {
    if (this.#tableUse === 'none') {
      this.checkKeyBytes(block, start, end);
      if (this.#kind === 'counts') this.#pairs.addCount(block, start, end, count);
      else this.#pairs.addBytes(block, start, end, count);
    } else if (this.#table.add(block.bytes, start, end, count)) {
      if (this.#tableUse === 'distinct') this.#addDistinct(block, start, end);
      this.#drainTableIfFull();
    }
  }

  /** Writes the result file, with one section per partition, in order. */
  async finish(): Promise<readonly ResultFile[]> {
    const { app, job, path } = this.#options;
    this.#drainTable();
    const last = this.#pairs.sorted();
    const writer = new RunWriter(path, this.#onStep);
    for (let partition = 0; partition < job.reduces; partition++) {
      const stream = this.#merged(partition, last);
      if (typeof app.combine === 'function' && job.combine) {
        await writeCombined(new Groups(stream, this.#kind), writer, app, app.combine, this.#onStep);
      } else if (this.#isSumming) {
        writer.writeSums(stream);
      } else {
        writer.writeAll(stream);
      }
      writer.endSection(partition);
    }
    spare = { table: this.#table, block: this.#pairs.block };
    return writer.commit();
  }

  #merged(partition: number, last: SortedBuffer): RecordStream {
    if (this.#spills.length === 0) return last(partition);
    const { id, job, scratch } = this.#options;
    const runs: Section[] = this.#spills
      .map((sections) => ({ file: sections[partition] as ResultFile, writer: id }))
      .filter(({ file }) => file.records > 0);
    const memoryBytes = Math.floor(job.memoryBytes * MERGE_SHARE);
    const merged = mergeSections(runs, {
      memoryBytes,
      scratch: join(scratch, `partition-${partition}`),
      onBytes: this.#onStep,
    });
    return new Merge([merged, last(partition)]);
  }

  #addDistinct(block: ByteBlock, start: number, end: number): void {
    // The value is the same for the whole file, so only its first pair is checked.
    if (this.#table.size === 1) this.checkedValue(textOf(block, start, end), this.#tableValue);
    this.#pairs.addBytes(block, start, end, this.#tableValue);
  }

  #addRepeat(key: string, value: Value): void {
    if (!Object.is(value, this.#tableValue)) this.#drainTable();
    if (this.#tableUse === 'none') {
      this.#pairs.addText(key, value);
      return;
    }
    this.#tableValue = value;
    this.#tablePairs++;
    this.#addCount(key, 1);
  }

  #drainTableIfFull(): void {
    const { usedBytes, size } = this.#table;
    if (usedBytes >= this.#tableBytesMax || size === TABLE_KEYS_MAX) this.#drainTable();
  }

  /**
   * Moves earlier pairs from the table to the buffer, or from the buffer to disk. A failed move
   * loses or duplicates pairs, and `map` may catch the error that `emit` then throws. Every later
   * move therefore throws that error again, including the one in `finish`.
   */
  #movePairs(move: () => void): void {
    const { progress } = this.#options;
    progress.withoutRecord(() => {
      try {
        if (this.#failure !== undefined) throw this.#failure.error;
        move();
      } catch (error) {
        this.#failure = { error };
        this.#table.clear();
        this.#pairs.clear();
        throw error;
      }
    });
  }

  #drainTable(): void {
    this.#movePairs(() => this.#emptyTable());
  }

  /** Adds any sums or repeats to `#pairs`, and clears the table. */
  #emptyTable(): void {
    if (this.#tableUse === 'sums' || this.#tableUse === 'repeats') {
      const { arena, offsets, lengths, counts } = this.#table.list();
      const block = new ByteBlock(Buffer.from(arena.buffer));
      for (let key = 0; key < counts.length; key++) {
        const start = offsets[key] as number;
        this.#addCounted(block, start, start + (lengths[key] as number), counts[key] as number);
      }
    }
    const isWasted = this.#tableUse === 'repeats' && this.#tablePairs < 2 * this.#table.size;
    if (isWasted) this.#tableUse = 'none';
    this.#tablePairs = 0;
    this.#table.clear();
  }

  #addCounted(block: ByteBlock, start: number, end: number, count: number): void {
    if (this.#tableUse === 'sums') {
      this.checkKeyBytes(block, start, end);
      this.#pairs.addCount(block, start, end, count);
      return;
    }
    for (let left = count; left > 0; left -= REPEATS_MAX) {
      this.#pairs.addRepeated(block, start, end, this.#tableValue, Math.min(left, REPEATS_MAX));
    }
  }

  /**
   * Writes the buffer to disk as a sorted run. Unlike in the paper, a combiner function does not
   * run on each spill. It runs once, in the final merge.
   */
  #spill(): void {
    const { job, scratch } = this.#options;
    makeScratch(scratch);
    const writer = new RunWriter(join(scratch, `spill-${this.#spills.length}.run`), this.#onStep);
    const sorted = this.#pairs.sorted();
    for (let partition = 0; partition < job.reduces; partition++) {
      if (this.#isSumming) writer.writeSums(sorted(partition));
      else writer.writeAll(sorted(partition));
      writer.endSection(partition);
    }
    this.#spills.push(writer.commit());
    this.#pairs.clear();
  }

  #addCount(key: string, count: number): void {
    const bytesMax = key.length * 3;
    if (bytesMax > this.#keyBytes.length) this.#keyBytes = Buffer.allocUnsafeSlow(bytesMax * 2);
    const length = writeText(this.#keyBytes, 0, key);
    if (this.#table.add(this.#keyBytes, 0, length, count)) this.#drainTableIfFull();
  }

  #checked(text: string, what: 'key' | 'value', ofKey?: string): string {
    return this.#options.job.format === 'text'
      ? requireText(text, what, ofKey)
      : requireUnicode(text, what, ofKey);
  }

  /** Throws if the output cannot hold the key. */
  checkKeyBytes(block: ByteBlock, start: number, end: number): void {
    if (!this.#checksKeyBytes) return;
    const { bytes } = block;
    for (let i = start; i < end; i++) {
      if (bytes[i] === LINE_FEED) requireText(textOf(block, start, end), 'key');
    }
  }
}

function refuseType(value: unknown, what: string): never {
  throw new TypeError(
    `${what} that is ${describeType(value)}; keys and values are strings or numbers`,
  );
}

function requireCount(value: unknown, key: string): number {
  const count = integerOrUndefined(value);
  if (count !== undefined && Math.abs(count) <= COUNT_MAX) return count;
  throw new TypeError(
    `map emitted, for the key ${quoted(key)}, a value that is ${describeValue(value)}; with ` +
      "combine = 'sum' every value must be an integer between -2^52 and 2^52, so emit one or " +
      'leave the pair out',
  );
}

function describeValue(value: unknown): string {
  if (typeof value === 'string') return quoted(value);
  return typeof value === 'number' || typeof value === 'bigint' ? `${value}` : describeType(value);
}

/** A combiner may run any number of times, so its counts are ignored. It may also be `reduce`. */
const NOT_COUNTING = new CountingArgument(() => {});

/**
 * An app that uses a stream or an iterator may have more values for a key than fit into memory, so
 * its combiner receives them in batches. Any other app's combiner is called once for each key.
 */
async function writeCombined(
  groups: Groups,
  writer: RunWriter,
  { mapStream, reduceIterator }: App,
  combine: Exclude<Combine, 'sum'>,
  onCall: () => void,
): Promise<void> {
  const isBatched = mapStream !== undefined || reduceIterator !== undefined;
  const read = () => (isBatched ? groups.batch() : groups.values());
  while (groups.next()) {
    const key = groups.keyText;
    const { key: block, keyLength: keyEnd } = groups;
    let { sharedBytes } = groups;
    for (let values = read(); values.length > 0; values = read()) {
      onCall();
      const result = combine(key, values, NOT_COUNTING);
      const combined = typeof result === 'string' ? result : await result;
      const value = combinedValue(key, combined);
      const size = typeof value === 'number' ? NUMBER_BYTES : Buffer.byteLength(value);
      const encoded = new ByteBlock(Buffer.allocUnsafe(size));
      const keyBytes = { block, keyStart: 0, keyEnd, sharedBytes };
      writer.write(keyBytes, encoded, 0, writeValue(encoded, 0, value));
      sharedBytes = keyEnd;
    }
  }
}
