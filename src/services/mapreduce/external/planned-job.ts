/**
 * A job whose tasks an external scheduler starts, one process each, on any machine that shares the
 * job's directory. `DIR/.conclave-<job>/` contains:
 *
 *     plan.json              everything that a task needs; removed when the output is committed
 *     arrays.json, logs/     the batch system's array ids, and the logs of its processes
 *     failed                 replaces arrays.json when the job has failed and can be resumed
 *     notes/                 warnings from tasks for the command that waits for the job
 *     due/                   an empty file for each reduce that has no result yet
 *     map-3.1f0c…/           the working directory of one process that runs map task 3
 *     map-3/                 the task's result: the first process to rename its directory wins
 *     report.json            the final report, written when the output is committed
 *
 * Renaming a directory onto a non-empty one fails on every file system, including network file
 * systems. A task therefore has only one result, however many processes run it.
 *
 * On NFS, two reduces may not see each other's results. Each therefore removes its file from `due/`
 * and tries to remove that directory, which the file server allows only when all have finished.
 */
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, join, resolve } from 'node:path';
import type {
  AttemptId,
  Counters,
  JobSpec,
  MapTask,
  ResultFile,
  SkippedRecord,
  TaskKind,
} from '../../../../machines/mapreduce/job-spec.js';
import { packageVersion } from '../../../runtime/platform/package-version.js';
import {
  syncFile,
  TEMPORARY_SUFFIX,
  writeFileAtomic,
} from '../../../runtime/storage/files/atomic-file.js';
import {
  removeFile,
  removeTree,
  renameDirectory,
  renameFile,
} from '../../../runtime/storage/files/held-files.js';
import { ConclaveError, codeOf, messageOf } from '../../../runtime/support/errors.js';
import type { JobPlan } from '../job/job-plan.js';
import type { MapReduceReport } from '../options.js';
import {
  directoryOfJob,
  FAILED_FILE,
  jobsIn,
  PLAN_FILE,
  removeIfEmpty,
} from '../output-directory.js';
import type { TaskEnvironment } from './task-environment.js';

const REPORT_FILE = 'report.json';
const RESULT_FILE = 'result.json';
/** The directory for the logs of the batch system's processes. */
export const LOGS = 'logs';
const ARRAYS_FILE = 'arrays.json';
const NOTES = 'notes';
const DUE = 'due';
const RESULT_NAME = /^(map|reduce)-(\d+)$/;

export interface Plan extends TaskEnvironment {
  /** The version of Conclave that planned the job. Only this version may run its tasks. */
  readonly version: string;
  /** Identifies the command (`requestOf`), so that a repeated command finds its job. */
  readonly request: string;
  /** A hash of the job's sources (`hashSources`), to detect changes before resuming. */
  readonly sources: string | undefined;
  /** A command is waiting for the report, and will remove it. */
  readonly isAwaited: boolean;
  /** The output directory was made for this job. */
  readonly madeOut: boolean;
  readonly appName: string;
  readonly inputsCount: number;
  readonly spec: JobSpec;
  readonly tasks: readonly MapTask[];
}

/** The metadata that the winning process stores next to its result file. */
export interface TaskResult {
  readonly attempt: AttemptId;
  /** The name of the result file. */
  readonly file: string;
  /**
   * The size, record count and checksum of each section. They are contiguous, in partition order.
   */
  readonly sections: readonly (readonly [number, number, number])[];
  readonly counters: Counters;
  readonly attempts: number;
  readonly retries: number;
  /** The records that crashed attempts. `counters` has the records on which `map` threw. */
  readonly skipped: readonly SkippedRecord[];
  /** The machine that ran the task. */
  readonly host: string;
}

export type Arrays = Readonly<Partial<Record<TaskKind, string>>>;

interface StoredReport extends Pick<Plan, 'request' | 'sources'> {
  readonly report: MapReduceReport;
}

export class PlannedJob {
  /** The output directory, absolute. */
  readonly out: string;
  readonly directory: string;
  readonly plan: Plan;

  /** Writes the plan, and releases the output directory so that tasks can run. */
  static create(
    { spec, tasks, output, appName, inputsCount }: JobPlan,
    about: Pick<Plan, 'request' | 'sources' | 'isAwaited' | keyof TaskEnvironment>,
  ): PlannedJob {
    const more = { version: packageVersion(), madeOut: output.wasMade };
    const plan = { ...more, ...about, appName, inputsCount, spec, tasks };
    for (const name of [NOTES, DUE]) mkdirSync(join(output.directory, name));
    for (let index = 0; index < spec.reduces; index++) {
      writeFileSync(join(output.directory, DUE, String(index)), '');
    }
    writeJson(join(output.directory, PLAN_FILE), plan, modeOf(plan));
    output.handOver();
    return new PlannedJob(output.out, output.directory, plan);
  }

  /** Loads the planned job in an output directory, optionally by id. Undefined if there is none. */
  static find(out: string, jobId?: string): PlannedJob | undefined {
    const path = resolve(out);
    for (const directory of jobId === undefined ? jobsIn(path) : [directoryOfJob(path, jobId)]) {
      const plan = readJson<Plan>(join(directory, PLAN_FILE));
      if (plan !== undefined) return new PlannedJob(path, directory, plan);
    }
    return undefined;
  }

  /** Returns and removes the stored report of a finished job that has this request. */
  static takeReport(out: string, request: string): StoredReport | undefined {
    for (const directory of jobsIn(resolve(out))) {
      const stored = readJson<StoredReport>(join(directory, REPORT_FILE));
      if (stored?.request !== request || existsSync(join(directory, PLAN_FILE))) continue;
      removeDirectory(directory);
      return stored;
    }
    return undefined;
  }

  private constructor(out: string, directory: string, plan: Plan) {
    this.out = out;
    this.directory = directory;
    this.plan = plan;
  }

  countOf(kind: TaskKind): number {
    return kind === 'map' ? this.plan.tasks.length : this.plan.spec.reduces;
  }

  /** The tasks that have a result. */
  done(kind: TaskKind): ReadonlySet<number> {
    const done = new Set<number>();
    for (const name of this.#names()) {
      const [, itsKind, index] = RESULT_NAME.exec(name) ?? [];
      if (itsKind === kind) done.add(Number(index));
    }
    return done;
  }

  resultOf(kind: TaskKind, index: number): TaskResult | undefined {
    return readJson<TaskResult>(join(this.#resultDirectory(kind, index), RESULT_FILE));
  }

  /** Lists the sections of a task's result file. */
  filesOf(kind: TaskKind, index: number, result: TaskResult): readonly ResultFile[] {
    const path = join(this.#resultDirectory(kind, index), result.file);
    let end = 0;
    return result.sections.map(([bytes, records, checksum], at) => {
      const offset = end;
      end += bytes;
      const partition = kind === 'map' ? at : index;
      return { partition, path, offset, bytes, records, checksum };
    });
  }

  /** Creates a working directory for one process that runs a task. */
  makeAttempt(kind: TaskKind, index: number): string {
    const directory = `${this.#resultDirectory(kind, index)}.${randomBytes(6).toString('hex')}`;
    mkdirSync(directory);
    return directory;
  }

  /** Makes the working directory the task's result. Returns false if another process was first. */
  publish(kind: TaskKind, index: number, attempt: string, result: TaskResult): boolean {
    const by = basename(attempt);
    // Flush to the file server first, because this machine may crash after the rename.
    syncFile(join(attempt, result.file));
    writeJson(join(attempt, RESULT_FILE), { ...result, by });
    try {
      renameDirectory(attempt, this.#resultDirectory(kind, index));
      return true;
    } catch (error) {
      if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(codeOf(error) ?? '')) throw error;
      // NFS may perform the rename and lose the reply. The NFS client then retries and reports an
      // error, although the rename succeeded.
      const stored: (TaskResult & { by?: string }) | undefined = this.resultOf(kind, index);
      return stored?.by === by;
    }
  }

  /**
   * Marks a reduce as done, and returns true if all are. Two reduces that finish together may not
   * see each other's results because of client caching. `rmdir` is reliable, because the file
   * server decides whether the directory is empty.
   */
  markReduceDone(reduce: number): boolean {
    try {
      removeFile(join(this.directory, DUE, String(reduce)));
      rmdirSync(join(this.directory, DUE));
    } catch (error) {
      if (['ENOTEMPTY', 'EEXIST'].includes(codeOf(error) ?? '')) return false;
      if (!isGone(error)) throw error;
    }
    return true;
  }

  /** Stores a warning for the command that waits for the job. */
  leaveNote(line: string): void {
    const path = join(this.directory, NOTES, randomBytes(6).toString('hex'));
    writeJson(path, line);
  }

  /** Returns and removes the stored warnings. */
  takeNotes(): readonly string[] {
    const names = this.#names(NOTES).filter((name) => !name.endsWith(TEMPORARY_SUFFIX));
    return names.flatMap((name) => {
      const path = join(this.directory, NOTES, name);
      const line = readJson<string>(path);
      if (line !== undefined) removeFile(path);
      return line ?? [];
    });
  }

  /** Returns the arguments of `conclave` that run a task, except for `--number`. */
  argumentsOf(kind: TaskKind): readonly string[] {
    return ['mapreduce', '--task', kind, '--out', this.out, '--job', this.plan.spec.jobId];
  }

  /** The batch system's array id for each phase that has been submitted. */
  get arrays(): Arrays {
    return readJson<Arrays>(join(this.directory, ARRAYS_FILE)) ?? {};
  }

  set arrays(arrays: Arrays) {
    writeJson(join(this.directory, ARRAYS_FILE), arrays);
  }

  /** Returns the file system's timestamp of the plan, or of the latest result of a phase. */
  endedMs(kind: TaskKind | 'plan'): number {
    if (kind === 'plan') return mtimeOf(join(this.directory, PLAN_FILE));
    const times = Array.from({ length: this.countOf(kind) }, (_, index) => {
      return mtimeOf(join(this.#resultDirectory(kind, index), RESULT_FILE));
    });
    return times.reduce((latest, time) => Math.max(latest, time), 0);
  }

  /** Cleans up after the commit. If a command is waiting, the report and the logs remain. */
  end(report: MapReduceReport): void {
    if (this.plan.isAwaited) {
      const { request, sources } = this.plan;
      const stored: StoredReport = { request, sources, report };
      writeJson(join(this.directory, REPORT_FILE), stored, modeOf(this.plan));
    }
    removeFile(join(this.directory, PLAN_FILE));
    // Remove working directories (`map-3.1f0c…`) before results (`map-3`). Otherwise a process that
    // is still running could publish its result again.
    for (const name of [...this.#names()].sort().reverse()) {
      if (name === REPORT_FILE || name === LOGS) continue;
      removeDirectory(join(this.directory, name));
    }
    if (!this.plan.isAwaited) this.remove();
  }

  get hasFailed(): boolean {
    return existsSync(join(this.directory, FAILED_FILE));
  }

  /** Marks the job as failed and keeps its results. A rename works even if the quota is full. */
  fail(): void {
    if (this.hasFailed) return;
    renameFile(join(this.directory, ARRAYS_FILE), join(this.directory, FAILED_FILE));
  }

  /** Resets a failed job so that its unfinished tasks can be submitted again. */
  resume(): void {
    for (const name of this.#names(LOGS)) removeFile(join(this.directory, LOGS, name));
    this.arrays = {};
    removeFile(join(this.directory, FAILED_FILE));
  }

  /** Deletes the job and all of its intermediate results. */
  remove(): void {
    removeDirectory(this.directory);
    if (this.plan.madeOut) removeIfEmpty(this.out);
  }

  /** True once the output is committed or the job is deleted. */
  get isOver(): boolean {
    return !existsSync(join(this.directory, PLAN_FILE));
  }

  #resultDirectory(kind: TaskKind, index: number): string {
    return join(this.directory, `${kind}-${index}`);
  }

  #names(below = ''): readonly string[] {
    try {
      return readdirSync(join(this.directory, below));
    } catch (error) {
      if (isGone(error)) return [];
      throw error;
    }
  }
}

/**
 * Removes a directory, with retries. While a process has a deleted file open, NFS keeps that file
 * under another name.
 */
function removeDirectory(path: string): void {
  removeTree(path, { maxRetries: 10, retryDelay: 100 });
}

/** Returns true if a file does not exist. `ESTALE` means that another machine has removed it. */
export function isGone(error: unknown): boolean {
  return ['ENOENT', 'ESTALE'].includes(codeOf(error) ?? '');
}

function mtimeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/** Returns undefined if the file does not exist. */
function readJson<T>(path: string): T | undefined {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as T;
  } catch (cause) {
    if (isGone(cause)) return undefined;
    throw new ConclaveError('INPUT', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Only the owner may read the values of variables, or the request, which has a hash of them.
 * Without variables the umask decides, so that another member of a group can run the tasks.
 */
function modeOf({ variables }: Plan): number | undefined {
  return variables === undefined ? undefined : 0o600;
}

function writeJson(path: string, value: unknown, mode?: number): void {
  writeFileAtomic(path, [Buffer.from(JSON.stringify(value))], mode);
}
