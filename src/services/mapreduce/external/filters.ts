/**
 * Runs an app's `map` and `reduce` as text filters, for engines that do their own sorting,
 * scheduling and retries. The map filter runs an ordinary attempt, with combining and spilling, and
 * then writes its result as lines.
 */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type {
  AppOptions,
  JobSpec,
  MapAttempt,
  OutputFormat,
} from '../../../../machines/mapreduce/job-spec.js';
import { removeTree } from '../../../runtime/storage/files/held-files.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { loadEncoding } from '../../../runtime/text/text-encoding.js';
import { type App, traitsOf, valueKind } from '../app.js';
import { findApp } from '../app-loader.js';
import { makeProgressBuffer, ProgressWriter } from '../attempt/attempt-progress.js';
import { BackgroundWork } from '../attempt/background-work.js';
import { type AttemptContext, runMapAttempt } from '../attempt/map-attempt.js';
import { openReduceCounters } from '../attempt/named-counters.js';
import { BadInputError, failureOf } from '../attempt-errors.js';
import { keepCrAndWarn } from '../input/carriage-returns.js';
import { textsOf } from '../input/input-texts.js';
import { requireWholeTexts } from '../input/text-limit.js';
import { ignoredOptions } from '../job/job-advice.js';
import { integerOrUndefined, quoted, requireText, requireUnicode } from '../output-line.js';
import { isAsyncIterable, itemsOf, textOfItem } from '../reduce-result.js';
import { Groups } from '../sort/groups.js';
import { mergeSections } from '../sort/merge-sections.js';
import type { Value } from '../sort/record-stream.js';
import { withUserLine } from '../user-line.js';
import { ValueIterator } from '../value-iterator.js';
import { loadFilterApp } from './filter-app.js';
import { reportCounters } from './filter-counters.js';
import { mapInputName, refuseCombiner } from './filter-engine.js';
import { rulesOf, USE_MAP_OUTPUT } from './filter-rules.js';
import { reportStatusToHadoop } from './hadoop-status.js';
import { groupsOf, lineOfPair } from './pair-lines.js';

const MEMORY_BYTES = 64 << 20;
/** Output is written in batches of about this many UTF-16 code units. */
const TEXT_UNITS = 1 << 16;
/** The default task timeout of a job. It bounds the wait for the app's background work. */
const STALLED_MS = 10_000;

export interface FilterOptions {
  readonly app: string;
  readonly pattern?: string | readonly string[] | undefined;
  readonly encoding?: string | undefined;
  /** Default: true if the app has a combiner. */
  readonly combine?: boolean | undefined;
  readonly format: OutputFormat;
  readonly memoryBytes?: number | undefined;
  readonly signal: AbortSignal;
  /** Writes output. The promise provides backpressure. */
  readonly write: (text: string) => Promise<void>;
  readonly warn: (message: string) => void;
}

interface FilterContext extends AttemptContext {
  readonly backgroundWork: BackgroundWork;
}

/** Maps standard input. Rejects with `USAGE`, `APP` or `INPUT`. */
export async function filterMap(options: FilterOptions): Promise<void> {
  // Intermediate lines escape line feeds, so the restrictions of the text output format do not
  // apply until `reduce`.
  const { job, app, progress, backgroundWork } = await prepare({ ...options, format: 'jsonl' });
  const file = mapInputName(app, options.warn);
  if (app.partition !== undefined) {
    options.warn(
      'the filters ignore partition, so keys that it keeps together may reach different reduce ' +
        'filters; use one reducer, or partition the pairs in the same way in your engine',
    );
  }
  const directory = mkdtempSync(join(tmpdir(), 'conclave-map-'));
  try {
    const input = { file, path: '/dev/stdin', sizeBytes: 0, isStream: true } as const;
    const { signal } = options;
    const encoding = await loadEncoding(options.encoding);
    const traits = traitsOf(app);
    const keepsCr = app.granularity === 'files' ? keepCrAndWarn(traits, options.warn) : undefined;
    const [text] = await textsOf([input], { directory, encoding, signal, keepsCr });
    const { path, sizeBytes } = text as typeof input;
    if (traits.takesWholeTexts) requireWholeTexts([{ file, path, sizeBytes }]);
    const splits = [{ input: 0, file, path, start: 0, end: sizeBytes }];
    const task = { kind: 'map', index: 0, splits, bytes: sizeBytes } as const;
    const paths = { scratch: join(directory, 'scratch'), path: join(directory, 'pairs') };
    const context = { app, job, progress, backgroundWork, ...paths };
    await mapAndWrite({ id: 'm0.1', attempt: 1, task, skip: [] }, context, file, options);
  } finally {
    removeTree(directory);
  }
}

/** Reduces sorted lines. Rejects with `USAGE`, `APP` or `INPUT`. */
export async function filterReduce(
  options: FilterOptions,
  lines: AsyncIterable<string>,
): Promise<void> {
  refuseCombiner();
  const { job, app, progress, backgroundWork } = await prepare(options);
  const text = new TextWriter(options.write);
  if (job.app.type === 'module') await backgroundWork.begin();
  const isSumming = app.combine === 'sum' && (job.combine || job.app.type === 'builtin');
  const { decode } = rulesOf(app);
  const { counting, close } = openReduceCounters(backgroundWork);
  if (app.reduceIterator !== undefined) {
    options.warn(
      'the reduce filter holds all values of a key in memory, also for reduceIterator; if they ' +
        'do not fit, run the app as a job',
    );
  }
  for await (const group of groupsOf(lines, foreignLineHandler(job, options))) {
    const { key, values } = decode?.(group) ?? group;
    options.signal.throwIfAborted();
    progress.addRecords(1);
    if (app.output === 'keys') {
      const line = lineOf(job, key);
      for (let count = sumOf(values); count > 0; count--) await text.add(line);
      continue;
    }
    await callApp(app, async () => {
      const all = isSumming ? [sumOf(values)] : withCounts(app, values);
      const iterator = ValueIterator.of(key, all);
      const result = await (app.reduceIterator === undefined
        ? app.reduce?.(key, all, counting)
        : app.reduceIterator(key, iterator, counting));
      const write = (item: unknown) => text.add(lineOf(job, key, textOfItem(key, item)));
      if (isAsyncIterable(result)) for await (const item of result) await write(item);
      else for (const item of itemsOf(key, result)) await write(item);
      iterator.close();
    });
  }
  const named = await callApp(app, close);
  if (job.app.type === 'module') await callApp(app, () => backgroundWork.ended(STALLED_MS));
  await text.end();
  reportCounters(named, options.warn);
}

/** A built-in app refuses such lines. A module may be written for them, so it gets one warning. */
function foreignLineHandler(job: JobSpec, { warn }: FilterOptions): (line: string) => void {
  let hasWarned = false;
  return (line) => {
    if (hasWarned) return;
    const message = `the line ${quoted(line)} is not 'key TAB value'; ${USE_MAP_OUTPUT}`;
    if (job.app.type === 'builtin') throw new ConclaveError('INPUT', message);
    hasWarned = true;
    warn(message);
  };
}

async function prepare(options: FilterOptions): Promise<Omit<FilterContext, 'scratch' | 'path'>> {
  const { pattern, warn } = options;
  const encoding = await loadEncoding(options.encoding);
  const buffer = makeProgressBuffer();
  reportStatusToHadoop(buffer, warn);
  const progress = new ProgressWriter(buffer);
  const appOptions: AppOptions = {
    ...(pattern !== undefined && { pattern }),
    ...(encoding !== undefined && { encoding: encoding.name }),
  };
  const reference = findApp(options.app, appOptions);
  const backgroundWork = new BackgroundWork({ warn });
  if (reference.type === 'module') backgroundWork.beforeLoad();
  const app = await loadFilterApp(reference, appOptions, warn);
  for (const notice of ignoredOptions({ pattern }, reference, traitsOf(app))) warn(notice);
  const { combines, splittable, exportWarnings } = traitsOf(app);
  for (const message of exportWarnings) warn(message);
  if (options.combine === true && !combines) {
    throw new ConclaveError('USAGE', `${options.app} has no combiner: remove --combine`);
  }
  const job: JobSpec = {
    jobId: 'filter',
    app: reference,
    options: appOptions,
    reduces: 1,
    partitioning: { type: 'hash' },
    format: options.format,
    combine: options.combine ?? combines,
    splittable,
    skipBadRecords: false,
    maxAttempts: 1,
    taskTimeoutMicros: STALLED_MS * 1000,
    memoryBytes: options.memoryBytes ?? MEMORY_BYTES,
    directory: '',
  };
  return { job, app, progress, backgroundWork };
}

/** Reports an exception from the app as an `APP` error. */
async function callApp<T>({ name }: App, call: () => T | Promise<T>): Promise<T> {
  try {
    return await call();
  } catch (cause) {
    if (cause instanceof ConclaveError) throw cause;
    const { message, stack } = failureOf(cause);
    throw new ConclaveError('APP', `${name} failed: ${withUserLine(message, stack)}`, {
      cause,
    });
  }
}

async function mapAndWrite(
  attempt: MapAttempt,
  context: FilterContext,
  file: string,
  { write, warn }: FilterOptions,
): Promise<void> {
  const { app, job, backgroundWork, scratch } = context;
  const isModule = job.app.type === 'module';
  if (isModule) await backgroundWork.begin();
  const { files, named } = await callApp(app, async () => {
    const result = await runMapAttempt(attempt, context).catch((cause: unknown) => {
      if (!(cause instanceof BadInputError)) throw cause;
      throw new ConclaveError('INPUT', `cannot read ${file}: ${cause.message}`, { cause });
    });
    if (isModule) await backgroundWork.ended(STALLED_MS);
    return result;
  });
  const sections = files.map((file) => ({ file, writer: attempt.id }));
  const stream = mergeSections(sections, { memoryBytes: job.memoryBytes, scratch });
  const pairs = new Groups(stream, valueKind(app, job.combine));
  const text = new TextWriter(write);
  const { encodeKey, listsPath } = rulesOf(app);
  // The reduce filter of a built-in app knows the type of its values, so numbers need no mark.
  const currentValue = (): Value => (isModule ? pairs.value : String(pairs.value));
  while (pairs.next()) {
    const key = encodeKey?.(pairs.keyText) ?? pairs.keyText;
    if (listsPath) await text.add(lineOfPair(key, file));
    else while (pairs.nextValue()) await text.add(lineOfPair(key, currentValue()));
  }
  await text.end();
  reportCounters(named, warn);
}

/** Formats a line like a job's output. `value` is undefined for apps that output only keys. */
function lineOf({ format }: JobSpec, key: string, value?: string): string {
  if (format === 'jsonl') return `${JSON.stringify([key, value ?? ''])}\n`;
  if (format === 'values') return `${requireUnicode(value ?? key, 'value', key)}\n`;
  requireText(key, 'key');
  return value === undefined ? `${key}\n` : `${key} ${requireText(value, 'value', key)}\n`;
}

/** The values of `'sum'` are numbers even if the combiner is turned off. */
function withCounts({ combine }: App, values: readonly Value[]): readonly Value[] {
  return combine === 'sum' ? values.map((it) => integerOrUndefined(it) ?? it) : values;
}

function sumOf(values: readonly Value[]): number {
  let sum = 0;
  for (const value of values) {
    sum += integerOrUndefined(value) ?? Number.NaN;
    if (Number.isSafeInteger(sum)) continue;
    const wrong = Math.abs(sum) > Number.MAX_SAFE_INTEGER ? sum : value;
    const message = `a count must be an integer, not ${quoted(String(wrong))}; ${USE_MAP_OUTPUT}`;
    throw new ConclaveError('INPUT', message);
  }
  return sum;
}

/** Batches lines into larger writes. */
class TextWriter {
  readonly #write: (text: string) => Promise<void>;
  #text = '';

  constructor(write: (text: string) => Promise<void>) {
    this.#write = write;
  }

  async add(line: string): Promise<void> {
    this.#text += line;
    if (this.#text.length >= TEXT_UNITS) await this.end();
  }

  async end(): Promise<void> {
    const text = this.#text;
    this.#text = '';
    if (text !== '') await this.#write(text);
  }
}
