/**
 * A job whose tasks others start, one process each, on any machine that sees its directory. It is
 * planned once, into `DIR/.conclave-<job>/`:
 *
 *     plan.json              all that a task must know; stands until the output does
 *     arrays.json, logs/     what a batch system calls its arrays, and what their processes say
 *     failed                 in place of arrays.json: the results wait for the job to be resumed
 *     notes/                 what tasks have to tell whoever waits for the job
 *     due/                   an empty file for each reduce that has no result yet
 *     map-3.1f0c…/           what one process at that task writes
 *     map-3/                 the same, complete: the first to rename its directory has won
 *     report.json            the output stands; the rest has gone
 *
 * To rename a directory onto one that has files fails everywhere, also on network file systems: so
 * no task has two results, however many processes were at it.
 */
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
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
  TaskKind,
} from '../../machines/mapreduce/job-spec.js';
import type { SkippedRecord } from '../../machines/mapreduce/messages.js';
import { ConclaveError, codeOf, messageOf } from '../errors.js';
import { packageVersion } from '../package-version.js';
import { syncFile, TEMPORARY_SUFFIX, writeFileAtomic } from '../storage/atomic-file.js';
import { removeFile, renameDirectory, renameFile } from '../storage/held-files.js';
import type { JobPlan } from './job-plan.js';
import type { MapReduceReport } from './options.js';
import {
  directoryOfJob,
  FAILED_FILE,
  jobsIn,
  PLAN_FILE,
  removeIfEmpty,
} from './output-directory.js';

const REPORT_FILE = 'report.json';
const RESULT_FILE = 'result.json';
/** What the processes of a batch system say goes there. */
export const LOGS = 'logs';
const ARRAYS_FILE = 'arrays.json';
const NOTES = 'notes';
const DUE = 'due';
const RESULT_NAME = /^(map|reduce)-(\d+)$/;

export interface Plan {
  /** The version of Conclave that made it: no other runs its tasks. */
  readonly version: string;
  /** What was asked for, to know the same command again. */
  readonly request: string;
  /** What it reads, to know whether that has changed (`sourcesOf`). */
  readonly sources: string | undefined;
  /** Somebody waits for the report, and removes it. */
  readonly isAwaited: boolean;
  /** The output directory was made for this job. */
  readonly madeOut: boolean;
  readonly appName: string;
  readonly inputsCount: number;
  readonly spec: JobSpec;
  readonly tasks: readonly MapTask[];
}

/** What the process that won a task leaves beside its file. */
export interface TaskResult {
  readonly attempt: AttemptId;
  /** The name of its file. */
  readonly file: string;
  /** Bytes, records and checksum of each section. They follow each other, by partition. */
  readonly sections: readonly (readonly [number, number, number])[];
  readonly counters: Counters;
  readonly attempts: number;
  readonly retries: number;
  readonly skipped: readonly SkippedRecord[];
  /** The machine that it ran on. */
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

  /** Leaves the plan's directory to whoever runs its tasks. */
  static create(
    { spec, tasks, output, appName, inputsCount }: JobPlan,
    about: Pick<Plan, 'request' | 'sources' | 'isAwaited'>,
  ): PlannedJob {
    const more = { version: packageVersion(), madeOut: output.wasMade };
    const plan = { ...more, ...about, appName, inputsCount, spec, tasks };
    for (const name of [NOTES, DUE]) mkdirSync(join(output.directory, name));
    for (let index = 0; index < spec.reduces; index++) {
      writeFileSync(join(output.directory, DUE, String(index)), '');
    }
    writeFileAtomic(join(output.directory, PLAN_FILE), [Buffer.from(JSON.stringify(plan))]);
    output.handOver();
    return new PlannedJob(output.out, output.directory, plan);
  }

  /** The job that is planned in an output directory, or that one; undefined when none is. */
  static find(out: string, jobId?: string): PlannedJob | undefined {
    const path = resolve(out);
    for (const directory of jobId === undefined ? jobsIn(path) : [directoryOfJob(path, jobId)]) {
      const plan = readJson<Plan>(join(directory, PLAN_FILE));
      if (plan !== undefined) return new PlannedJob(path, directory, plan);
    }
    return undefined;
  }

  /** Takes the report of a job that was over before anybody waited for it. */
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

  /** What a result's file holds, as its readers want it. */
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

  /** A directory for one process at a task. */
  makeAttempt(kind: TaskKind, index: number): string {
    const directory = `${this.#resultDirectory(kind, index)}.${randomBytes(6).toString('hex')}`;
    mkdirSync(directory);
    return directory;
  }

  /** Makes what is in that directory the task's result. False: another process was faster. */
  publish(kind: TaskKind, index: number, attempt: string, result: TaskResult): boolean {
    const by = basename(attempt);
    // This machine may vanish, with all that it has not yet sent to the file server.
    syncFile(join(attempt, result.file));
    writeFileAtomic(join(attempt, RESULT_FILE), [Buffer.from(JSON.stringify({ ...result, by }))]);
    try {
      renameDirectory(attempt, this.#resultDirectory(kind, index));
      return true;
    } catch (error) {
      if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(codeOf(error) ?? '')) throw error;
      // A network file system may do it, lose the answer, and find it done when it asks again.
      const stored: (TaskResult & { by?: string }) | undefined = this.resultOf(kind, index);
      return stored?.by === by;
    }
  }

  /**
   * Says that a reduce has its result; true when all have. Two that end together may each not see
   * the other's. But whether a directory can be removed the file server decides, not a cache.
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

  /** Leaves a line for whoever waits for the job. */
  leaveNote(line: string): void {
    const path = join(this.directory, NOTES, randomBytes(6).toString('hex'));
    writeFileAtomic(path, [Buffer.from(JSON.stringify(line))]);
  }

  /** The lines that nobody has taken yet. */
  takeNotes(): readonly string[] {
    const names = this.#names(NOTES).filter((name) => !name.endsWith(TEMPORARY_SUFFIX));
    return names.flatMap((name) => {
      const path = join(this.directory, NOTES, name);
      const line = readJson<string>(path);
      if (line !== undefined) removeFile(path);
      return line ?? [];
    });
  }

  /** What follows `conclave` in the command of a task, but for its number. */
  argumentsOf(kind: TaskKind): readonly string[] {
    return ['mapreduce', '--task', kind, '--out', this.out, '--job', this.plan.spec.jobId];
  }

  /** The batch system's ids of the arrays that run the phases; of those that were submitted. */
  get arrays(): Arrays {
    return readJson<Arrays>(join(this.directory, ARRAYS_FILE)) ?? {};
  }

  set arrays(arrays: Arrays) {
    writeFileAtomic(join(this.directory, ARRAYS_FILE), [Buffer.from(JSON.stringify(arrays))]);
  }

  /** When the latest result of a phase came, or the plan: by the clock of the file system. */
  endedMs(kind: TaskKind | 'plan'): number {
    if (kind === 'plan') return mtimeOf(join(this.directory, PLAN_FILE));
    const times = Array.from({ length: this.countOf(kind) }, (_, index) => {
      return mtimeOf(join(this.#resultDirectory(kind, index), RESULT_FILE));
    });
    return times.reduce((latest, time) => Math.max(latest, time), 0);
  }

  /** The output stands: only the report remains, for who waits for it. */
  end(report: MapReduceReport): void {
    if (this.plan.isAwaited) {
      const { request, sources } = this.plan;
      const stored: StoredReport = { request, sources, report };
      writeFileAtomic(join(this.directory, REPORT_FILE), [Buffer.from(JSON.stringify(stored))]);
    }
    removeFile(join(this.directory, PLAN_FILE));
    // `map-3.1f0c…` before `map-3`, or a process that is still at it would find the place free.
    for (const name of [...this.#names()].sort().reverse()) {
      if (name === REPORT_FILE || name === LOGS) continue;
      removeDirectory(join(this.directory, name));
    }
    if (!this.plan.isAwaited) this.remove();
  }

  get hasFailed(): boolean {
    return existsSync(join(this.directory, FAILED_FILE));
  }

  /** Its arrays are over, its results stay. By a rename, for a quota may be why. */
  fail(): void {
    if (this.hasFailed) return;
    renameFile(join(this.directory, ARRAYS_FILE), join(this.directory, FAILED_FILE));
  }

  /** Makes a failed job one of which nothing is submitted. */
  resume(): void {
    for (const name of this.#names(LOGS)) removeFile(join(this.directory, LOGS, name));
    this.arrays = {};
    removeFile(join(this.directory, FAILED_FILE));
  }

  /** Gives up the job, with all that it has done. */
  remove(): void {
    removeDirectory(this.directory);
    if (this.plan.madeOut) removeIfEmpty(this.out);
  }

  /** The output stands, or the job was given up. */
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

/** A network file system keeps what a process has open, for as long, under another name. */
function removeDirectory(path: string): void {
  rmSync(path, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 });
}

/** `ESTALE`: another machine has removed it. */
export function isGone(error: unknown): boolean {
  return ['ENOENT', 'ESTALE'].includes(codeOf(error) ?? '');
}

function mtimeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

/** Undefined when there is no such file. */
function readJson<T>(path: string): T | undefined {
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as T;
  } catch (cause) {
    if (isGone(cause)) return undefined;
    throw new ConclaveError('INPUT', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}
