/**
 * The directory that a job writes to. While it runs everything is in `DIR/.conclave-<job>/`; the
 * output files `mr-out-N` appear when all of them are complete, by renames. One job at a time.
 *
 * A process that is killed leaves its `.conclave-` directory; the next job removes it, or, if the
 * renames had begun, finishes them first, so that old and new files never stand side by side.
 */

import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { ResultFile } from '../../machines/mapreduce/job-spec.js';
import { ConclaveError, codeOf, messageOf } from '../errors.js';
import { writeFileAtomic } from '../storage/atomic-file.js';
import { closeToReaders } from '../storage/file-modes.js';
import { removeFile, removeTree, renameFile } from '../storage/held-files.js';
import { makeDirectories } from '../storage/make-directories.js';
import { holdDirectory } from '../storage/process-lock.js';
import { unixMs } from '../timers.js';

const PREFIX = '.conclave-';
/** A job's own directory. Others that begin with the prefix are somebody's data. */
const JOB_DIRECTORY = /^\.conclave-[0-9a-z]+-[0-9a-f]{8}$/;
const LOCK = `${PREFIX}lock`;
/** Lists what is renamed; once it stands, the job has been committed. */
const COMMIT_FILE = 'commit.json';
/** Stands as long as others run the job's tasks: no lock of a process tells of them. */
export const PLAN_FILE = 'plan.json';
/** Beside the plan: nobody runs its tasks any more, and another job may remove it. */
export const FAILED_FILE = 'failed';
const OUTPUT_NAME = /^mr-out-\d+$/;

export function outputName(partition: number): string {
  return `mr-out-${partition}`;
}

/** Whether jobs give this name to what they write into their output directory. */
export function isNameOfJob(name: string): boolean {
  return OUTPUT_NAME.test(name) || JOB_DIRECTORY.test(name) || name === LOCK;
}

/** The name of a job, which is in that of its directory. */
export function newJobId(): string {
  return `${unixMs().toString(36)}-${randomBytes(4).toString('hex')}`;
}

export function directoryOfJob(out: string, jobId: string): string {
  return join(out, `${PREFIX}${jobId}`);
}

export interface OutputOptions {
  /** DIR; made if need be. */
  readonly out: string;
  /** From `newJobId()`. */
  readonly jobId: string;
  /** Replace the output of an earlier job. */
  readonly force: boolean;
}

export class OutputDirectory {
  /** DIR, absolute. */
  readonly out: string;
  /** Where the job's attempts write: `JobSpec.directory`. */
  readonly directory: string;
  readonly #force: boolean;
  readonly #release: () => void;
  /** DIR was not there before. */
  readonly wasMade: boolean;
  #isOpen = true;

  /**
   * Takes DIR for a job. Rejects with `OUTPUT` when it cannot be made, holds output already and
   * `force` is not set, or another job is writing to it.
   */
  static async open(options: OutputOptions): Promise<OutputDirectory> {
    const out = resolve(options.out);
    const wasMade = !existsSync(out);
    return new OutputDirectory(options, wasMade, await takeLock(out));
  }

  private constructor(options: OutputOptions, wasMade: boolean, release: () => void) {
    this.out = resolve(options.out);
    this.directory = directoryOfJob(this.out, options.jobId);
    this.#force = options.force;
    this.wasMade = wasMade;
    this.#release = release;
    try {
      removeLeftovers(this.out);
      this.#refuseOldOutput();
      mkdirSync(this.directory);
      closeToReaders(this.directory);
    } catch (error) {
      this.#leave();
      throw asOutputError(this.out, error);
    }
  }

  /** Makes the files of all partitions the output. Old output goes only now. */
  commit(files: readonly ResultFile[]): readonly string[] {
    try {
      for (const file of files) requireWhole(file);
      this.#refuseOldOutput();
      const renames = files.map(({ path, partition }) => ({
        from: path,
        to: outputName(partition),
      }));
      writeFileAtomic(join(this.directory, COMMIT_FILE), [Buffer.from(JSON.stringify(renames))]);
      finishCommit(this.out, this.directory);
      return renames.map(({ to }) => join(this.out, to));
    } catch (error) {
      throw asOutputError(this.out, error);
    }
  }

  /** Leaves the job's own directory to others, who run what is planned in it (planned-job.ts). */
  handOver(): void {
    this.#isOpen = false;
    this.#release();
    removeIfEmpty(join(this.out, LOCK));
  }

  /** Removes all that is not output, whether the job succeeded or not. */
  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    removeTree(this.directory);
    this.#leave();
  }

  #leave(): void {
    this.#release();
    removeIfEmpty(join(this.out, LOCK));
    if (this.wasMade) removeIfEmpty(this.out);
  }

  #refuseOldOutput(): void {
    if (this.#force) return;
    const old = readdirSync(this.out).find((name) => OUTPUT_NAME.test(name));
    if (old === undefined) return;
    throw new ConclaveError(
      'OUTPUT',
      `${this.out} holds ${old} already; choose another directory with --out, or replace the ` +
        'old output with --force',
    );
  }
}

/** From a path to a name in the output directory. */
export interface Rename {
  readonly from: string;
  readonly to: string;
}

async function takeLock(out: string): Promise<() => void> {
  const lock = join(out, LOCK);
  for (let attempt = 1; ; attempt++) {
    try {
      makeDirectories(lock);
      return await holdDirectory(lock);
    } catch (error) {
      // A job that ends removes the directory of the lock, perhaps between these two steps.
      const isRace = (error as NodeJS.ErrnoException).code === 'ENOENT' && attempt < 3;
      if (!isRace) throw asOutputError(out, error);
    }
  }
}

/** The directories of jobs in `out`, running and left. */
export function jobsIn(out: string): readonly string[] {
  if (!existsSync(out)) return [];
  const names = readdirSync(out).filter((name) => JOB_DIRECTORY.test(name));
  return names.map((name) => join(out, name));
}

function unfinished(out: string, directory: string): string {
  const remedy = `end it (on Slurm the command that began it takes it up), or remove ${directory}`;
  return `a job whose tasks others run is not over in ${out}: ${remedy}`;
}

/** What earlier jobs left whose processes are gone: this one holds the lock. */
function removeLeftovers(out: string): void {
  for (const directory of jobsIn(out)) {
    if (existsSync(join(directory, PLAN_FILE)) && !existsSync(join(directory, FAILED_FILE))) {
      throw new ConclaveError('OUTPUT', unfinished(out, directory));
    }
    if (existsSync(join(directory, COMMIT_FILE))) finishCommit(out, directory);
    removeTree(directory);
  }
}

/** May be repeated after a crash at any point: what has been renamed is not renamed again. */
function finishCommit(out: string, directory: string): void {
  const path = join(directory, COMMIT_FILE);
  renameAll(out, JSON.parse(readFileSync(path, 'utf8')) as readonly Rename[]);
  removeFile(path);
}

/**
 * Makes these files the output of a directory, and removes what else was. Several may do it at
 * once, and again after a crash.
 */
export function renameAll(out: string, renames: readonly Rename[]): void {
  const isNew = new Set(renames.map(({ to }) => to));
  for (const name of readdirSync(out)) {
    if (OUTPUT_NAME.test(name) && !isNew.has(name)) removeFile(join(out, name));
  }
  for (const { from, to } of renames) {
    try {
      renameFile(from, join(out, to));
    } catch (error) {
      // It has been renamed already.
      if (codeOf(error) !== 'ENOENT') throw error;
    }
  }
}

function requireWhole({ path, bytes }: ResultFile): void {
  const size = statSync(path).size;
  if (size === bytes) return;
  throw new ConclaveError('OUTPUT', `${path} has ${size} bytes instead of ${bytes}`);
}

export function removeIfEmpty(path: string): void {
  try {
    rmdirSync(path);
  } catch {
    // It is not empty, or has gone already.
  }
}

function asOutputError(out: string, cause: unknown): ConclaveError {
  if (cause instanceof ConclaveError) {
    if (cause.code === 'OUTPUT') return cause;
    if (cause.code === 'DATA_LOCKED') {
      return new ConclaveError(
        'OUTPUT',
        `another job is writing to ${out}; choose another with --out`,
        { cause },
      );
    }
  }
  return new ConclaveError('OUTPUT', `cannot write to ${out}: ${messageOf(cause)}`, { cause });
}
