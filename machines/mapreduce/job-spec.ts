/**
 * The data model of a MapReduce job: its specification (`JobSpec`), its tasks, the attempts at a
 * task, and their results. The coordinator, the workers, the attempt runner and the simulator share
 * these types. All of them are plain data that survives `structuredClone` and the wire.
 */

/** Microseconds, an integer. */
type Micros = number;

/** Which user code a job runs. */
export type AppReference =
  /** One of the built-in apps: `wc`, `indexer`, `grep`, `sort`. */
  | { readonly type: 'builtin'; readonly name: string }
  /** A module, by the URL that imports it. */
  | { readonly type: 'module'; readonly url: string };

/** How keys are assigned to reduce tasks. */
export type Partitioning =
  /**
   * By default, the partition is `(hash & 0x7fffffff) % reduces`, where `hash` is the 32-bit FNV-1a
   * of the key's UTF-8 bytes. An app can supply its own `partition` function instead.
   */
  | { readonly type: 'hash' }
  /**
   * Partition i holds the keys with `bounds[i - 1] <= key < bounds[i]`. Keys are compared by their
   * UTF-8 bytes.
   */
  | { readonly type: 'ranges'; readonly bounds: readonly string[] };

/** Values of an app's own options, such as `pattern` of `grep`. */
export type AppOptions = Readonly<Record<string, string | number | boolean | readonly string[]>>;

/** An output line is `key value`, `["key","value"]`, or the value alone. */
export const OUTPUT_FORMATS = ['text', 'jsonl', 'values'] as const;
export type OutputFormat = (typeof OUTPUT_FORMATS)[number];

/** The job's configuration, which never changes. Each worker requests it once (`WorkerConfig`). */
export interface JobSpec {
  /** Unique among the jobs that use one output directory. */
  readonly jobId: string;
  readonly app: AppReference;
  readonly options: AppOptions;
  /** The number of reduce tasks, which is also the number of output files. At least 1. */
  readonly reduces: number;
  readonly partitioning: Partitioning;
  readonly format: OutputFormat;
  /** Whether to run the app's combiner. */
  readonly combine: boolean;
  /** The app processes independent records, so files can be split and records skipped. */
  readonly splittable: boolean;
  /** The app reads each file as a stream, so a map needs no memory for the file's size. */
  readonly streamsFiles?: true;
  /** Skip a record on which `map` fails `RECORD_DEATHS_MAX` times. Requires `splittable`. */
  readonly skipBadRecords: boolean;
  /** The job fails when this many attempts at one task have failed. At least 1. */
  readonly maxAttempts: number;
  /** After this long without progress, a task is also assigned to a second worker. Positive. */
  readonly taskTimeoutMicros: Micros;
  /** The approximate size that an attempt's buffers may reach before they spill to disk. */
  readonly memoryBytes: number;
  /** The absolute path where attempts write, on the same file system as the output directory. */
  readonly directory: string;
}

/** The state of an input file when the job was planned. Tasks use it to detect changes. */
export interface InputFingerprint {
  readonly sizeBytes: number;
  /** The file's `mtime` and `ctime`, in whole milliseconds. */
  readonly modifiedMs: number;
  readonly changedMs: number;
  /** The maximum number of bytes that the checksum covers. A larger file is sampled. */
  readonly sampleBytes: number;
  readonly checksum: number;
}

/** A part of an input file: the whole records that start in `[start, end)`. */
export interface Split {
  /** The file's position in the sorted list of inputs. It determines the order of values. */
  readonly input: number;
  /** The path as the user wrote it, which the app and error messages use. */
  readonly file: string;
  /** The path to open. */
  readonly path: string;
  /** The byte range. For the last split of a file, `end` is the file's size. */
  readonly start: number;
  readonly end: number;
  /** Absent if the input is a copy in the job's own directory. */
  readonly fingerprint?: InputFingerprint;
}

/** One map task: one large split, or several small files, in input order. */
export interface MapTask {
  readonly kind: 'map';
  /** The position among the map tasks. Tasks are ordered by (input, start). */
  readonly index: number;
  readonly splits: readonly Split[];
  /** Sum of the splits' sizes. */
  readonly bytes: number;
}

/** One reduce task: all pairs of one partition. */
interface ReduceTask {
  readonly kind: 'reduce';
  /** The partition, and the number in `mr-out-N`. */
  readonly index: number;
}

export type TaskKind = 'map' | 'reduce';

/**
 * Identifies an attempt within its job: `m3.2` is the second attempt at map task 3. An id is never
 * reused, even if a task runs again because its output was lost, so it can name files.
 */
export type AttemptId = string;

export function attemptId(kind: TaskKind, index: number, attempt: number): AttemptId {
  return `${kind === 'map' ? 'm' : 'r'}${index}.${attempt}`;
}

/** The inverse of `attemptId`. Returns undefined for a malformed id. */
export function parseAttemptId(
  id: AttemptId,
): { readonly kind: TaskKind; readonly index: number; readonly attempt: number } | undefined {
  const match = /^([mr])(\d{1,9})\.(\d{1,9})$/.exec(id);
  if (match === null) return undefined;
  const kind = match[1] === 'm' ? 'map' : 'reduce';
  return { kind, index: Number(match[2]), attempt: Number(match[3]) };
}

/**
 * A file, or a section of a file, that an attempt produced. The file is written under a temporary
 * name and then renamed, so a reader never sees it incomplete.
 */
export interface ResultFile {
  /** The partition that the pairs belong to. For a reduce task this is its index. */
  readonly partition: number;
  readonly path: string;
  /** Where the section begins; 0 when the file holds nothing else. */
  readonly offset: number;
  readonly bytes: number;
  /** The number of pairs in a map's output, or of lines in a reduce's output. */
  readonly records: number;
  /** The unsigned CRC-32 of the section. A reduce verifies it, and `bytes`, as it reads. */
  readonly checksum: number;
}

/** One input of a reduce attempt: the section that a specific map attempt wrote for it. */
export interface ReduceInput {
  readonly map: number;
  readonly attempt: AttemptId;
  readonly file: ResultFile;
}

/** Identifies an input record by its position. */
export interface RecordId {
  /** Position of the file among the inputs. */
  readonly input: number;
  /** First byte of the record in its file. */
  readonly offset: number;
}

/** A bad record that was skipped. */
export interface SkippedRecord extends RecordId {
  readonly file: string;
  /** Why `map` failed on it. */
  readonly message: string;
}

/** The number of skipped records, and up to `SKIPPED_EXAMPLES_MAX` of them. */
export interface SkippedRecords {
  readonly count: number;
  readonly examples: readonly SkippedRecord[];
}

/** Further skipped records are only counted. */
export const SKIPPED_EXAMPLES_MAX = 1000;

/** Adds up the records that crashed attempts, and those that the winning attempts skipped. */
export function totalSkipped(
  crashed: readonly SkippedRecord[],
  winners: readonly Counters[],
): SkippedRecords {
  const thrown = winners.flatMap(({ skipped }) => skipped ?? []);
  const examples = [...crashed, ...thrown.flatMap((it) => it.examples)];
  return {
    count: thrown.reduce((sum, { count }) => sum + count, crashed.length),
    examples: examples.slice(0, SKIPPED_EXAMPLES_MAX),
  };
}

/** An attempt that uses more counters fails, and a report lists no more than this many. */
export const NAMED_COUNTERS_MAX = 100;

/**
 * Returns the totals of the winning attempts' named counters, sorted by name, with a warning if the
 * report cannot list all of them.
 */
export function summarizeWinners(winners: readonly Counters[]): {
  readonly warnings: readonly string[];
  readonly named: NamedCounts;
} {
  const warnings: string[] = [];
  const totals = new Map<string, number>();
  for (const { named = [] } of winners) {
    for (const [name, total] of named) totals.set(name, (totals.get(name) ?? 0) + total);
  }
  if (totals.size > NAMED_COUNTERS_MAX) {
    warnings.push(
      `the tasks used ${totals.size} different counters, and the report has only the first ` +
        `${NAMED_COUNTERS_MAX}; to count by a value from the input, emit that value as a key`,
    );
  }
  const sorted = [...totals].sort(([a], [b]) => (a < b ? -1 : 1));
  return { warnings, named: sorted.slice(0, NAMED_COUNTERS_MAX) };
}

interface AttemptBase {
  readonly id: AttemptId;
  /** 1 for the first attempt at the task. */
  readonly attempt: number;
}

export interface MapAttempt extends AttemptBase {
  readonly task: MapTask;
  /** The records to skip, ordered by (input, offset). */
  readonly skip: readonly RecordId[];
}

export interface ReduceAttempt extends AttemptBase {
  readonly task: ReduceTask;
  /** Ordered by map task. Empty sections are omitted. */
  readonly inputs: readonly ReduceInput[];
}

/** An attempt in the form that the coordinator sends to a worker. */
export type Assignment = MapAttempt | ReduceAttempt;

/**
 * The progress of an attempt. The counters only grow, and any increase restarts the task timeout.
 */
export interface Progress {
  /** The bytes read so far, from the splits (map) or from the sorted runs (reduce). */
  readonly bytes: number;
  /** Records (map) or keys (reduce) that the app has finished. */
  readonly records: number;
  /** Pairs emitted, plus the steps of sorting, merging and combining them. */
  readonly pairs: number;
  /**
   * The current record, if the app is called once per record (`skipBadRecords`). The last report
   * before a stall identifies the record that caused it, so the timeout can be attributed to that
   * record.
   */
  readonly record?: RecordId;
  /** The attempt's thread or process is still starting, so the timeout has not begun. */
  readonly isStarting?: true;
}

/** The statistics of one attempt. The job's totals include only the winning attempts. */
export interface Counters {
  readonly bytesIn: number;
  readonly recordsIn: number;
  readonly pairsOut: number;
  readonly bytesOut: number;
  /** How often a full buffer was written to disk before the attempt finished. */
  readonly spills: number;
  /** The user and system CPU time of the thread that ran the attempt. */
  readonly cpuMicros: number;
  /** The records that the attempt skipped because `map` threw. Absent if there are none. */
  readonly skipped?: SkippedRecords;
  /** The app's own counters. Absent if there are none. */
  readonly named?: NamedCounts;
}

export type CounterName = Exclude<keyof Counters, 'skipped' | 'named'>;

/** The names and totals of an app's counters. It is a list, because a name may be `__proto__`. */
export type NamedCounts = readonly (readonly [name: string, total: number])[];

/** Why an attempt failed. */
export type FailureKind =
  /** User code threw or rejected. */
  | 'exception'
  /** User code exited its thread or process. */
  | 'exit'
  /** The memory limit of the attempt was reached. */
  | 'memory'
  /** The attempt made no progress for two to eight times the task timeout. */
  | 'timeout'
  /** A section of map output was missing, truncated or corrupt. `lostMap` identifies the map. */
  | 'inputLost'
  /** Reading an input or writing a result failed. */
  | 'io'
  /** An input is not valid text, or changed during the job. Fails the job immediately. */
  | 'badInput'
  /** A key or value cannot be written in the output format. Fails the job immediately. */
  | 'badOutput'
  /** A line or word does not fit into an attempt's memory. Fails the job immediately. */
  | 'tooLarge'
  /** The app could not be loaded, or does not await its work. Fails the job immediately. */
  | 'app';

export interface AttemptFailure {
  readonly kind: FailureKind;
  /** One line for the user: what happened, without a stack trace. */
  readonly message: string;
  /** The stack, for `--verbose`. */
  readonly stack?: string;
  /** The input file that the attempt was reading, if any. */
  readonly file?: string;
  /** The current record, if the app is called once per record. */
  readonly record?: RecordId;
  /** For an `inputLost` failure, the map attempt whose output is lost. */
  readonly lostMap?: AttemptId;
}

/** Returns true if a retry would fail in the same way. */
export function isFatal(failure: AttemptFailure): boolean {
  return ['badInput', 'badOutput', 'tooLarge', 'app'].includes(failure.kind);
}

/** A record is skipped after `map` fails on it this many times (MapReduce §4.6 uses 2). */
export const RECORD_DEATHS_MAX = 3;

/** A task has at most this many live attempts: the original and one backup. */
export const LIVE_ATTEMPTS_MAX = 2;
