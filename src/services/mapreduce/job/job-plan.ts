/**
 * Turns the options of `mapReduce()` into a runnable job: finds the app, lists and splits the
 * input, and locks the output directory. Invalid options are reported here, before any worker
 * starts.
 */
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import {
  type AppOptions,
  type JobSpec,
  type MapTask,
  OUTPUT_FORMATS,
} from '../../../../machines/mapreduce/job-spec.js';
import { usage } from '../../../runtime/support/errors.js';
import { warnOnce } from '../../../runtime/support/misspelt.js';
import { loadEncoding } from '../../../runtime/text/text-encoding.js';
import type { AppTraits } from '../app.js';
import { keepCrAndWarn } from '../input/carriage-returns.js';
import { textsOf } from '../input/input-texts.js';
import { findInputs, type InputFile } from '../input/inputs.js';
import { sampleBounds } from '../input/sample.js';
import { planMapTasks } from '../input/splits.js';
import { requireWholeTexts } from '../input/text-limit.js';
import type { JobEnvironment } from '../job-environment.js';
import type { MapReduceOptions } from '../options.js';
import { newJobId, OutputDirectory } from '../output-directory.js';
import { prepareApp } from '../prepare-app.js';
import { ignoredOptions } from './job-advice.js';

const DEFAULT_OUT = './mr-out';
const DEFAULT_REDUCES = 10;
const DEFAULT_TASK_TIMEOUT_MS = 10_000;
const DEFAULT_MAX_ATTEMPTS = 10;
/** The buffer memory of one attempt. The job's total is this value times the number of workers. */
const DEFAULT_MEMORY_BYTES_PER_WORKER = 64 << 20;
const MEMORY_BYTES_MIN = 1 << 20;
const WORKERS_MAX = 64;
/** For an input of at most this size, starting a worker usually costs more than the whole job. */
const TINY_INPUT_BYTES = 64 << 10;
const REDUCES_MAX = 10_000;

export interface JobPlan {
  readonly spec: JobSpec;
  readonly tasks: readonly MapTask[];
  readonly output: OutputDirectory;
  readonly appName: string;
  readonly inputsCount: number;
  readonly workersCount: number;
  /** How many of the workers start at once. The others start only if the job takes a while. */
  readonly firstWorkersCount: number;
}

/**
 * Prepares a job. The caller must `close()` the plan's output directory. Throws `USAGE`, `APP`,
 * `INPUT` and `OUTPUT`.
 */
export async function planJob(
  options: MapReduceOptions,
  environment?: JobEnvironment,
): Promise<JobPlan> {
  requireTypes(options);
  const numbers = readNumbers(options);
  const { pattern, signal } = options;
  const encoding = await loadEncoding(options.encoding);
  const appOptions = {
    ...(pattern !== undefined && { pattern }),
    ...(encoding !== undefined && { encoding: encoding.name }),
  };
  const { reference, traits } = await prepareApp(options.app, appOptions, { signal, environment });
  const appName = reference.type === 'builtin' ? reference.name : fileURLToPath(reference.url);
  requireTraits({ name: appName, isModule: reference.type === 'module' }, options, traits);
  const out = options.out ?? DEFAULT_OUT;
  const onNotice = (message: string) => options.onEvent?.({ level: 'warn', message });
  for (const notice of ignoredOptions(options, reference, traits)) onNotice(notice);
  for (const message of traits.exportWarnings) {
    if (options.onEvent) onNotice(message);
    else warnOnce('CONCLAVE_IGNORED_EXPORT', message);
  }
  const files = findInputs(options.inputs, { out, onNotice: options.onEvent ? onNotice : warn });
  if (traits.takesWholeTexts) requireWholeTexts(files);
  const jobId = newJobId();
  const output = await OutputDirectory.open({ out, jobId, force: options.force ?? false });
  try {
    const mapsWholeFiles = reference.type === 'module' && !traits.splittable;
    const keepsCr = mapsWholeFiles ? keepCrAndWarn(traits, onNotice) : undefined;
    const inputs = await textsOf(files, { directory: output.directory, encoding, signal, keepsCr });
    const spec: JobSpec = {
      jobId,
      app: reference,
      options: appName === 'indexer' ? { ...appOptions, ...sharedNames(inputs) } : appOptions,
      reduces: numbers.reduces,
      partitioning: traits.sorts
        ? { type: 'ranges', bounds: sampleBounds(inputs, numbers.reduces) }
        : { type: 'hash' },
      format: options.format ?? 'text',
      combine: options.combine ?? traits.combines,
      splittable: traits.splittable,
      ...(traits.streamsFiles && { streamsFiles: true }),
      skipBadRecords: options.skipBadRecords ?? false,
      maxAttempts: numbers.maxAttempts,
      taskTimeoutMicros: numbers.taskTimeoutMs * 1000,
      memoryBytes: numbers.memoryBytes,
      directory: output.directory,
    };
    const { workers: workersCount } = numbers;
    const tasks = planMapTasks(inputs, {
      splittable: traits.splittable,
      workers: workersCount,
      isUncombined: traits.sorts || !spec.combine,
      splitSizeBytes: options.splitSizeBytes,
    });
    const counts = { workersCount, firstWorkersCount: isTiny(tasks, options) ? 1 : workersCount };
    return { spec, tasks, output, appName, inputsCount: inputs.length, ...counts };
  } catch (error) {
    output.close();
    throw error;
  }
}

/** Lists the base names that several inputs share. `indexer` uses full paths for those files. */
function sharedNames(inputs: readonly InputFile[]): AppOptions {
  const names = new Set<string>();
  const shared = new Set<string>();
  for (const { file } of inputs) {
    const name = file.slice(file.lastIndexOf('/') + 1);
    if (names.has(name)) shared.add(name);
    names.add(name);
  }
  return shared.size === 0 ? {} : { sharedNames: [...shared].join('/') };
}

/** Checks the option types for callers in plain JavaScript. */
function requireTypes({ inputs, out, format }: MapReduceOptions): void {
  if (!Array.isArray(inputs) || inputs.some((input) => typeof input !== 'string')) {
    throw usage('inputs must be an array of paths or globs, all strings');
  }
  if (out !== undefined && (typeof out !== 'string' || out === '')) {
    throw usage(`out must be the path of a directory, not '${String(out)}'`);
  }
  if (format !== undefined && !OUTPUT_FORMATS.includes(format)) {
    throw usage(`format must be 'text', 'jsonl' or 'values', not '${String(format)}'`);
  }
}

function readNumbers(options: MapReduceOptions) {
  const cores = Math.min(availableParallelism(), WORKERS_MAX);
  const workers = requireInteger('workers', options.workers ?? cores, 1, WORKERS_MAX);
  const memory = options.memoryBytes ?? workers * DEFAULT_MEMORY_BYTES_PER_WORKER;
  requireInteger('memoryBytes', memory, MEMORY_BYTES_MIN, Number.MAX_SAFE_INTEGER);
  if (options.splitSizeBytes !== undefined) {
    requireInteger('splitSizeBytes', options.splitSizeBytes, 1, Number.MAX_SAFE_INTEGER);
  }
  const attempts = options.maxAttempts ?? DEFAULT_MAX_ATTEMPTS;
  const timeout = options.taskTimeoutMs ?? DEFAULT_TASK_TIMEOUT_MS;
  return {
    workers,
    memoryBytes: Math.max(MEMORY_BYTES_MIN, Math.trunc(memory / workers)),
    reduces: requireInteger('reduces', options.reduces ?? DEFAULT_REDUCES, 1, REDUCES_MAX),
    taskTimeoutMs: requireInteger('taskTimeoutMs', timeout, 10, 86_400_000),
    maxAttempts: requireInteger('maxAttempts', attempts, 1, 1000),
  };
}

function requireInteger(name: string, value: number, min: number, max: number): number {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
  throw usage(`${name} must be a whole number ${range}, not ${value}`);
}

function requireTraits(
  { name, isModule }: { name: string; isModule: boolean },
  options: MapReduceOptions,
  traits: AppTraits,
): void {
  if (options.combine === true && !traits.combines) {
    throw usage(`${name} has no combiner: remove --combine`);
  }
  if (options.skipBadRecords === true && !traits.splittable) {
    const alternative = traits.streamsFiles
      ? ', and skip and count bad records in mapStream'
      : ', or export splittable from the module';
    const remedy = isModule ? alternative : '';
    throw usage(
      `${name} takes whole files, so it cannot skip records: remove --skip-bad-records${remedy}`,
    );
  }
}

/** Skipped input changes the result, so a caller without `onEvent` must learn of it too. */
function warn(message: string): void {
  process.emitWarning(message, { type: 'ConclaveWarning', code: 'CONCLAVE_SKIPPED_INPUT' });
}

/** Whether one worker should try the job first. A caller that sets or controls them gets all. */
function isTiny(tasks: readonly MapTask[], { workers, onStart }: MapReduceOptions): boolean {
  if (tasks.length > 1 || workers !== undefined || onStart !== undefined) return false;
  const splits = tasks.flatMap((task) => task.splits);
  return splits.reduce((bytes, { start, end }) => bytes + end - start, 0) <= TINY_INPUT_BYTES;
}
