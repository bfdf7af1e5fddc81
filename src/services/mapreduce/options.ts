/**
 * The public options and results of `mapReduce()`, which the command line uses too. The internal
 * types are in `machines/mapreduce/job-spec.ts`.
 */
import type { RecordId, TaskKind } from '../../../machines/mapreduce/job-spec.js';
import type { ActorSystemOptions } from '../../runtime/host/system-options.js';
import type { NamesOf } from '../../runtime/support/misspelt.js';
import type { ActorSystem } from '../../runtime/system/actor-system.js';

/**
 * The options of `mapReduce()`. The defaults are the same as on the command line.
 *
 * @example
 * const options: MapReduceOptions = { app: 'grep', pattern: 'error', inputs: ['logs'] };
 * await mapReduce(options);
 */
export interface MapReduceOptions {
  /** `wc`, `indexer`, `grep`, `sort`, or the path or file URL of a module. */
  readonly app: string | URL;
  /** Files, directories and globs. Relative paths start at the current directory. */
  readonly inputs: readonly string[];
  /** Output directory; default `./mr-out`. */
  readonly out?: string | undefined;
  /** Number of reduce tasks and of output files; default 10. */
  readonly reduces?: number | undefined;
  /** Number of workers, each on its own thread; default one per core. */
  readonly workers?: number | undefined;
  /** A task that makes no progress for this long also goes to a second worker; default 10,000. */
  readonly taskTimeoutMs?: number | undefined;
  /** The job fails after this many failed attempts at one task; default 10. */
  readonly maxAttempts?: number | undefined;
  /** Skips and reports a record on which `map` has failed 3 times; default false. */
  readonly skipBadRecords?: boolean | undefined;
  /** Runs the app's combiner on the output of each map task; default: true if the app has one. */
  readonly combine?: boolean | undefined;
  /** Input bytes per map task, if the app is splittable; default: 4 to 64 MiB, by input size. */
  readonly splitSizeBytes?: number | undefined;
  /**
   * Total buffer memory of all workers, which spill to disk beyond it; default 64 MiB per worker.
   */
  readonly memoryBytes?: number | undefined;
  /**
   * `text` writes `key value` lines, `jsonl` writes `["key","value"]` lines, and `values` writes
   * the values alone. Default `text`.
   */
  readonly format?: 'text' | 'jsonl' | 'values' | undefined;
  /** Replaces the output of an earlier job instead of failing with `OUTPUT`; default false. */
  readonly force?: boolean | undefined;
  /**
   * Runs the coordinator as three Raft replicas on separate threads, so that the job survives the
   * loss of any one. Default false.
   */
  readonly replicatedCoordinator?: boolean | undefined;
  /** Encoding of files without a byte order mark, as a WHATWG name; default UTF-8. */
  readonly encoding?: string | undefined;
  /** The JavaScript regular expression (flag `u`) that `grep` searches for, or several of them. */
  readonly pattern?: string | readonly string[] | undefined;
  /** Variables for a module, in addition to a copy of `process.env` from the time of the call. */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  /** Faults and delays of the network between the job's actors; default: reliable. */
  readonly network?: ActorSystemOptions['network'] | undefined;
  /** The `epochMicros` of another actor system, to share its clock; default: a new clock. */
  readonly epochMicros?: number | undefined;
  /** Cancels the job and removes its files. `mapReduce` then rejects with `INTERRUPTED`. */
  readonly signal?: AbortSignal | undefined;
  /** Called up to ten times per second, and at the end of each phase. */
  readonly onProgress?: ((progress: JobProgress) => void) | undefined;
  /** Called with log messages, such as a retry or a lost worker. */
  readonly onEvent?: ((event: JobEvent) => void) | undefined;
  /** Called once the workers are running, with controls to kill or add workers. */
  readonly onStart?: ((control: JobControl) => void) | undefined;
}

export const JOB_OPTIONS: NamesOf<MapReduceOptions> = {
  app: 0,
  inputs: 0,
  out: 0,
  reduces: 0,
  workers: 0,
  taskTimeoutMs: 0,
  maxAttempts: 0,
  skipBadRecords: 0,
  combine: 0,
  splitSizeBytes: 0,
  memoryBytes: 0,
  format: 0,
  encoding: 0,
  force: 0,
  replicatedCoordinator: 0,
  pattern: 0,
  env: 0,
  network: 0,
  epochMicros: 0,
  signal: 0,
  onProgress: 0,
  onEvent: 0,
  onStart: 0,
};

/**
 * The progress of the current phase, as `onProgress` receives it.
 *
 * @example
 * const onProgress = ({ phase, tasksDone, tasksTotal }: JobProgress) =>
 *   console.log(`${phase}: ${tasksDone} of ${tasksTotal} tasks`);
 * await mapReduce({ app: 'wc', inputs: ['books'], onProgress });
 */
export interface JobProgress {
  readonly phase: TaskKind;
  readonly tasksDone: number;
  readonly tasksTotal: number;
  /** The input bytes that map tasks have read. It is 0 in the reduce phase. */
  readonly bytesDone: number;
  /** The size of the job's input. */
  readonly bytesTotal: number;
}

/**
 * A log message from a running job, as `onEvent` receives it.
 *
 * @example
 * const onEvent = ({ level, message }: JobEvent) => console.error(`${level}: ${message}`);
 * await mapReduce({ app: 'wc', inputs: ['books'], onEvent });
 */
export interface JobEvent {
  readonly level: 'debug' | 'info' | 'warn';
  /** A single line of text. */
  readonly message: string;
}

/**
 * Injects faults into a running job, for tests and demonstrations. The methods can be destructured.
 *
 * @example
 * const onStart = async ({ workers, killWorker, addWorker }: JobControl) => {
 *   for (const name of workers()) await killWorker(name);
 *   await addWorker();
 * };
 * await mapReduce({ app: 'wc', inputs: ['books'], onStart });
 */
export interface JobControl {
  /** The job's actor system, for observing it. */
  readonly system: ActorSystem;
  /** Returns the names of the live workers. */
  workers(): readonly string[];
  /** Kills a worker's thread and its current attempt. Resolves when the thread has exited. */
  killWorker(name: string): Promise<void>;
  /** Starts another worker, and resolves with its name once it is running. */
  addWorker(): Promise<string>;
  /**
   * Kills and restarts the coordinator's leader replica, and resolves with its name once it is
   * running again. Rejects with `USAGE` if the coordinator is not replicated.
   */
  killCoordinator(): Promise<string>;
}

/**
 * The statistics of the map or reduce phase. Records and bytes count each task once.
 *
 * @example
 * const { map } = await mapReduce({ app: 'wc', inputs: ['books'] });
 * console.log(`${map.bytesIn / map.wallSeconds} bytes/s, ${map.retries} retries`);
 */
export interface PhaseReport {
  readonly tasks: number;
  readonly attempts: number;
  /** Attempts that failed, timed out or were lost with their worker. */
  readonly retries: number;
  /** Second attempts at tasks that were slow or stalled. */
  readonly backups: number;
  readonly recordsIn: number;
  readonly pairsOut: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  readonly wallSeconds: number;
  /** The user and system CPU time of the winning attempts. */
  readonly cpuSeconds: number;
}

/**
 * An input line that `skipBadRecords` skipped. `offset` is its byte position in `file`.
 *
 * @example
 * const report = await mapReduce({ app: myAppUrl, inputs: ['logs'], skipBadRecords: true });
 * for (const { file, offset } of report.skippedRecords) console.log(file, offset);
 */
export interface SkippedRecord extends RecordId {
  readonly file: string;
  /** Why `map` failed on it. */
  readonly message: string;
}

/**
 * The result of a successful job: its output files and statistics.
 *
 * @example
 * const report: MapReduceReport = await mapReduce({ app: 'wc', inputs: ['books'] });
 * console.log(`${report.reduce.pairsOut} lines in ${report.files.length} files`);
 */
export interface MapReduceReport {
  readonly jobId: string;
  /** The name of a built-in app, or the absolute path of a module. */
  readonly app: string;
  /** The absolute path of the output directory. */
  readonly out: string;
  /** The absolute paths of `mr-out-0`, `mr-out-1` and so on, in order. */
  readonly files: readonly string[];
  readonly inputs: number;
  readonly workers: number;
  readonly map: PhaseReport;
  readonly reduce: PhaseReport;
  /** Up to 1,000 of the records that `skipBadRecords` skipped. */
  readonly skippedRecords: readonly SkippedRecord[];
  /** The total number of skipped records. */
  readonly skippedRecordsCount: number;
  /** The totals of the module's counters, by name. Each task counts once, however often it ran. */
  readonly counters?: Readonly<Record<string, number>>;
  /** Problems that did not fail the job, such as more counters than the report can list. */
  readonly warnings?: readonly string[];
  /** Changes to the module that may make the job faster, such as a combiner. */
  readonly hints?: readonly string[];
  readonly wallSeconds: number;
}
