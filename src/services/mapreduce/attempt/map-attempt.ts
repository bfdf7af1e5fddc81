/**
 * Runs one map attempt: reads its splits, calls the app, and writes a sorted section per partition.
 */
import { constants, isUtf8 } from 'node:buffer';
import type {
  JobSpec,
  MapAttempt,
  NamedCounts,
  RecordId,
  ResultFile,
  SkippedRecords,
  Split,
} from '../../../../machines/mapreduce/job-spec.js';
import { codeOf, messageOf } from '../../../runtime/support/errors.js';
import { firstBadLine, NotTextError, refuseNul } from '../../../runtime/text/invalid-text.js';
import type {
  App,
  AsyncPairs,
  Counting,
  Emit,
  EmitBytes,
  MapResult,
  MapStreamFunction,
  Place,
} from '../app.js';
import { BadInputError, BadOutputError, TooLargeError } from '../attempt-errors.js';
import { CountingArgument } from '../counting-argument.js';
import { withFileStream } from '../input/file-stream.js';
import { ChunkReader, countLineFeeds, readWhole } from '../input/split-reader.js';
import {
  baseHeapMebibytes,
  FILE_TOO_LARGE_MESSAGE,
  requireHeapFor,
  SHORT_TEXT_BYTES,
  type TextPlace,
} from '../input/text-limit.js';
import { requireWholeCharacters } from '../output-line.js';
import { isAsyncIterable } from '../reduce-result.js';
import { ByteBlock, EMPTY_BLOCK } from '../sort/byte-block.js';
import { MapOutput } from '../sort/map-output.js';
import { COUNT_MAX } from '../sort/record-stream.js';
import type { ProgressWriter } from './attempt-progress.js';
import type { LateCallHandler } from './background-work.js';
import { NamedCounters, requireValidCount } from './named-counters.js';
import { RecordSkipper } from './record-skipper.js';

const LINE_FEED = 10;
/** The chunk size for `map`. Larger chunks let an app aggregate more before it emits. */
const TEXT_CHUNK_BYTES = 1 << 20;
/** Chunks for `mapBytes` are small, so that they fit into the CPU cache with the hash table. */
const BYTES_CHUNK_BYTES = 1 << 16;

export interface AttemptContext {
  readonly app: App;
  readonly job: JobSpec;
  readonly progress: ProgressWriter;
  readonly backgroundWork: LateCallHandler;
  /** The directory for temporary files. The caller removes it. */
  readonly scratch: string;
  /** The path of the result file. */
  readonly path: string;
}

export interface AttemptResult {
  readonly files: readonly ResultFile[];
  readonly spills: number;
  readonly named: NamedCounts;
  readonly skipped?: SkippedRecords | undefined;
  /** The pairs that counted as progress, but were discarded because `map` then threw. */
  readonly droppedPairs?: number;
}

export async function runMapAttempt(
  attempt: MapAttempt,
  context: AttemptContext,
): Promise<AttemptResult> {
  const { app, job, scratch, path, progress } = context;
  const output = new MapOutput({ app, job, id: attempt.id, scratch, path, progress });
  const skipper = new RecordSkipper(output, job, attempt.task.index);
  const skipsRecords = job.skipBadRecords && app.granularity !== 'files';
  const runner = new MapRunner(context, skipsRecords ? skipper : output, attempt.skip);
  context.backgroundWork.watchEmitter(runner);
  for (const split of attempt.task.splits) {
    progress.beginInput(split.input);
    output.beginFile(split.file);
    try {
      if (app.mapStream !== undefined) await runner.runStream(split, app.mapStream);
      else await (app.granularity === 'files' ? runner.runWhole(split) : runner.runLines(split));
    } catch (cause) {
      throw cause instanceof NotTextError ? new BadInputError(cause.message, { cause }) : cause;
    }
  }
  progress.endInput();
  const { skipped, droppedPairs } = skipper;
  const named = runner.counters.totals();
  const files = await output.finish();
  return { files, spills: output.spills, named, skipped, droppedPairs };
}

/** The functions that one call of the app receives. They work only until that call ends. */
interface Callbacks extends Counting {
  readonly emit: Emit;
  readonly emitBytes: EmitBytes;
}

/** Passes splits to the app as streams, whole files, chunks or single lines. */
class MapRunner {
  readonly counters = new NamedCounters();
  readonly #context: AttemptContext;
  readonly #output: MapOutput | RecordSkipper;
  readonly #skip: readonly RecordId[];
  /** Built-in apps never emit after their map has returned, so they need no check for that. */
  readonly #isBuiltin: boolean;
  #buffer: Buffer;
  /** The chunk that `mapBytes` is processing. `#place` is its position in the file. */
  #chunk = EMPTY_BLOCK;
  #place: TextPlace = { file: '', offset: 0 };

  constructor(
    context: AttemptContext,
    output: MapOutput | RecordSkipper,
    skip: readonly RecordId[],
  ) {
    this.#context = context;
    this.#output = output;
    this.#isBuiltin = context.job.app.type === 'builtin';
    this.#buffer = Buffer.allocUnsafeSlow(chunkBytes(context));
    this.#skip = skip;
  }

  async runStream(split: Split, mapStream: MapStreamFunction): Promise<void> {
    const { progress } = this.#context;
    const onChunk = (bytes: Buffer, offset: number): Buffer => {
      this.#onRead(bytes, offset);
      return this.#asText(bytes, offset);
    };
    await this.#callApp(({ emit, count }) =>
      withFileStream(split, onChunk, async (stream) => {
        const counting = new CountingArgument(count);
        await this.#emitAll(await mapStream(split.file, stream, emit, counting), emit);
      }),
    );
    progress.addRecords(1);
  }

  async runWhole(split: Split): Promise<void> {
    const { progress } = this.#context;
    if (split.end > constants.MAX_LENGTH) throw new BadInputError(FILE_TOO_LARGE_MESSAGE);
    const bytes = readWhole(split);
    this.#onRead(bytes, split.start);
    await this.#callMap(split, bytes, { offset: split.start, line: 1 });
    progress.addRecords(1);
  }

  async runLines(split: Split): Promise<void> {
    const { app, progress } = this.#context;
    const reader = new ChunkReader(split, this.#buffer);
    try {
      let line = 1;
      for (let chunk = reader.next(); chunk !== undefined; chunk = reader.next()) {
        this.#onRead(chunk.bytes, chunk.offset);
        const lines = lineCount(chunk.bytes);
        const place = {
          offset: chunk.offset,
          line: app.granularity === 'chunks' ? line : undefined,
        };
        if (this.#output instanceof RecordSkipper) {
          await this.#runEachLine(this.#output, split, chunk.bytes, place);
        } else {
          await this.#callMap(split, chunk.bytes, place);
          progress.addRecords(lines);
        }
        line += lines;
      }
    } finally {
      this.#buffer = reader.buffer;
      reader.close();
    }
  }

  /**
   * Calls `map` once per line, so that a failure can be attributed to a record (MapReduce §4.6).
   */
  async #runEachLine(
    skipper: RecordSkipper,
    split: Split,
    chunk: Buffer,
    place: Place,
  ): Promise<void> {
    const { app, progress } = this.#context;
    // The skipper may map a record again after the reader or the module has overwritten its bytes.
    const bytes = this.#isBuiltin ? chunk : Buffer.from(chunk);
    const needsCopy = !this.#isBuiltin && app.mapBytes !== undefined;
    const skip = this.#skip.filter(({ input }) => input === split.input);
    const skipped = new Set(skip.map(({ offset }) => offset));
    let line = place.line;
    for (let start = 0; start < bytes.length;) {
      const lineFeed = bytes.indexOf(LINE_FEED, start);
      const end = lineFeed < 0 ? bytes.length : lineFeed + 1;
      const offset = place.offset + start;
      progress.beginRecord(offset);
      if (!skipped.has(offset)) {
        const record = bytes.subarray(start, end);
        const callMap = () =>
          this.#callMap(split, needsCopy ? Buffer.from(record) : record, { offset, line });
        await skipper.map(split, offset, callMap).catch(asSkippable);
        progress.addRecords(1);
      }
      if (line !== undefined) line++;
      start = end;
    }
    // A failure to read the next chunk is not the fault of this chunk's last record.
    progress.beginInput(split.input);
  }

  async #callMap(split: Split, bytes: Buffer, place: Place): Promise<void> {
    const { app } = this.#context;
    const textPlace = { file: split.file, offset: place.offset };
    this.#place = textPlace;
    // The input of `mapBytes` is never converted to one string, so it needs no heap.
    if (this.#isBuiltin && app.mapBytes === undefined) requireHeapFor(bytes, textPlace);
    await this.#callApp(({ emit, emitBytes, count }) => {
      if (app.mapBytes !== undefined) {
        this.#chunk = new ByteBlock(this.#asText(bytes, place.offset));
        const emitRange = this.#isBuiltin ? this.#emitBytes : emitBytes;
        const counting = new CountingArgument(count);
        const result = app.mapBytes(split.file, this.#chunk.bytes, emitRange, counting);
        return this.#noteIfAsync(result) ? result : undefined;
      }
      // `count` is not enumerable, so `place` remains plain data that a module can copy or store.
      const counting = Object.defineProperty(place, 'count', { value: count }) as Place & Counting;
      const result = app.map?.(split.file, this.#asString(bytes, place.offset), emit, counting);
      if (!this.#noteIfAsync(result)) return this.#emitAll(result, emit);
      return Promise.resolve(result).then((pairs) => this.#emitAll(pairs, emit));
    });
  }

  async #callApp(call: (callbacks: Callbacks) => Promise<unknown> | undefined): Promise<void> {
    let state: 'running' | 'returned' | 'threw' = 'running';
    // The unfinished work of a call that threw may still emit or count. That is ignored.
    const isOpen = (callee: 'emit' | 'count'): boolean => {
      if (state === 'returned') this.#context.backgroundWork.calledLate(callee, 'map');
      return state === 'running';
    };
    try {
      const pending = call({
        emit: (key, value) => {
          if (isOpen('emit')) this.#emit(key, value);
        },
        emitBytes: (start, end, count) => {
          if (isOpen('emit')) this.#emitBytes(start, end, count);
        },
        count: (name, amount = 1) => {
          if (isOpen('count')) this.#count(name, amount);
        },
      });
      if (pending !== undefined) await pending;
      state = 'returned';
    } finally {
      if (state === 'running') state = 'threw';
    }
  }

  #count(name: string, amount: number): void {
    requireValidCount(name, amount);
    if (this.#output instanceof RecordSkipper) {
      this.#output.hold(name.length, () => this.counters.add(name, amount));
    } else this.counters.add(name, amount);
  }

  /** Returns whether `map` has returned a promise, and reports that to the skipper. */
  #noteIfAsync<T>(result: T | Promise<T>): result is Promise<T> {
    if (!isThenable(result)) return false;
    if (this.#output instanceof RecordSkipper) this.#output.isMapAsync = true;
    return true;
  }

  #asString(bytes: Buffer, offset: number): string {
    try {
      return this.#asText(bytes, offset).toString('utf8');
    } catch (cause) {
      if (codeOf(cause) !== 'ERR_STRING_TOO_LONG') throw cause;
      const { granularity } = this.#context.app;
      const line = `the line at byte ${offset} exceeds the maximum length of a string`;
      throw new BadInputError(granularity === 'files' ? FILE_TOO_LARGE_MESSAGE : line, { cause });
    }
  }

  /**
   * Reports progress and refuses NUL characters. This check belongs to no record, because skipping
   * the bad records of a file in UTF-16 would lose all of its lines.
   */
  #onRead(bytes: Buffer, offset: number): void {
    const { job, progress } = this.#context;
    progress.addBytes(bytes.length);
    refuseNul(bytes, job.options['encoding'], (index) => `byte ${offset + index}`);
  }

  /**
   * Validates UTF-8. Replacing invalid bytes with U+FFFD could merge different words, so they fail
   * the job. `sort` with text output only moves lines, so it leaves invalid bytes unchanged.
   */
  #asText(bytes: Buffer, offset: number): Buffer {
    const { app, job } = this.#context;
    if ((app.output === 'keys' && job.format !== 'jsonl') || isUtf8(bytes)) return bytes;
    const start = offset + firstBadLine(bytes).offset;
    throw new NotTextError('invalid', `the line at byte ${start} is not UTF-8`);
  }

  #emit(key: unknown, value: unknown): void {
    // Check that the value will fit into the heap of a reduce task. A map task that reads an
    // unsplit file has a larger heap than a reduce task.
    if (this.#isBuiltin && typeof value === 'string' && value.length > SHORT_TEXT_BYTES) {
      const heap = baseHeapMebibytes(this.#context.job);
      requireHeapFor(Buffer.from(value), this.#place, heap);
    }
    this.#context.progress.addPair();
    this.#output.emitText(key, value);
  }

  /** Emits the pairs that `map` returned, if any. Returns a promise if they are asynchronous. */
  #emitAll(pairs: MapResult | AsyncPairs, emit: Emit): Promise<void> | undefined {
    if (pairs === undefined || pairs === null) return undefined;
    if (Symbol.iterator in Object(pairs)) {
      for (const pair of pairs as Iterable<unknown>) emitPair(pair, emit);
      return undefined;
    }
    // `=> parser.on('data', …)` returns a stream by accident. Its items are rows, not pairs.
    if (isAsyncIterable(pairs) && Object(pairs).readableFlowing !== true) {
      return this.#emitEach(pairs, emit);
    }
    throw new TypeError(
      'map must return nothing or an array of [key, value] pairs, or be a generator of pairs; ' +
        'to wait for a stream, await its end',
    );
  }

  async #emitEach(pairs: AsyncIterable<unknown>, emit: Emit): Promise<void> {
    if (this.#output instanceof RecordSkipper) this.#output.isMapAsync = true;
    for await (const pair of pairs) emitPair(pair, emit);
  }

  /**
   * Emits a range of the current chunk. The same function serves the whole attempt, because a new
   * closure per chunk would make V8 deoptimize the caller.
   */
  readonly #emitBytes: EmitBytes = (start, end, count = 1) => {
    const { bytes } = this.#chunk;
    if (!(start >= 0 && start <= end && end <= bytes.length && Number.isInteger(start + end))) {
      throw new RangeError(`emit(${start}, ${end}) is not a range of ${bytes.length} bytes`);
    }
    if (!(Number.isInteger(count) && Math.abs(count) <= COUNT_MAX)) {
      throw new TypeError(`emit's count must be an integer, not ${count}`);
    }
    if (!this.#isBuiltin) requireWholeCharacters(bytes, start, end);
    else if (end - start > SHORT_TEXT_BYTES) {
      const { file, offset } = this.#place;
      requireHeapFor(bytes.subarray(start, end), { file, offset: offset + start });
    }
    this.#context.progress.addPair();
    this.#output.emitBytes(this.#chunk, start, end, count);
  };
}

function emitPair(pair: unknown, emit: Emit): void {
  if (!Array.isArray(pair) || pair.length !== 2) {
    throw new TypeError('map returned something that is not a [key, value] pair');
  }
  emit(pair[0], pair[1]);
}

/** These errors fail a job at once. As plain errors they count against the current record. */
function asSkippable(error: unknown): never {
  const fatal = [BadInputError, NotTextError, BadOutputError, TooLargeError];
  const isFatal = fatal.some((it) => error instanceof it);
  throw isFatal ? new Error(messageOf(error), { cause: error }) : error;
}

function isThenable<T>(value: T | Promise<T>): value is Promise<T> {
  return typeof (value as { then?: unknown } | undefined)?.then === 'function';
}

/** Returns the chunk size, which is smaller if the memory limit is low. */
function chunkBytes({ app, job }: AttemptContext): number {
  const most = app.mapBytes === undefined ? TEXT_CHUNK_BYTES : BYTES_CHUNK_BYTES;
  return Math.max(4096, Math.min(most, Math.floor(job.memoryBytes / 8)));
}

function lineCount(bytes: Buffer): number {
  const lineFeeds = countLineFeeds(bytes);
  return bytes[bytes.length - 1] === LINE_FEED ? lineFeeds : lineFeeds + 1;
}
