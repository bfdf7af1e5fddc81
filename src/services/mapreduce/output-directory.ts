/**
 * A job's output directory, which one job at a time can lock. While the job runs, all of its files
 * are in `DIR/.conclave-<job>/`. When all output files are complete, they are renamed to
 * `mr-out-N`. A killed process leaves its `.conclave-` directory behind, and the next job removes
 * it. If the renames had started, the next job completes them first, so old and new output do not
 * stay mixed.
 */

import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { ResultFile } from '../../../machines/mapreduce/job-spec.js';
import { holdDirectory } from '../../runtime/storage/directory/process-lock.js';
import { writeFileAtomic } from '../../runtime/storage/files/atomic-file.js';
import { closeToReaders } from '../../runtime/storage/files/file-modes.js';
import { removeFile, removeTree, renameFile } from '../../runtime/storage/files/held-files.js';
import { makeDirectories } from '../../runtime/storage/files/make-directories.js';
import { ConclaveError, codeOf, messageOf } from '../../runtime/support/errors.js';
import { unixMs } from '../../runtime/support/timers.js';

const PREFIX = '.conclave-';
/** Matches a job's working directory. Other names with the same prefix are user data. */
const JOB_DIRECTORY = /^\.conclave-[0-9a-z]+-[0-9a-f]{8}$/;
const LOCK = `${PREFIX}lock`;
/** The file that lists the renames to perform. The job is committed as soon as this file exists. */
const COMMIT_FILE = 'commit.json';
/** Exists while a cluster runs the job's tasks. No process holds the lock during that time. */
export const PLAN_FILE = 'plan.json';
/** Marks a planned job as failed: no tasks are running, and another job may remove it. */
export const FAILED_FILE = 'failed';
const OUTPUT_NAME = /^mr-out-\d+$/;

export function outputName(partition: number): string {
  return `mr-out-${partition}`;
}

export function isOutputName(name: string): boolean {
  return OUTPUT_NAME.test(name);
}

/** Returns true for the names that jobs create in their output directory. */
export function isNameOfJob(name: string): boolean {
  return OUTPUT_NAME.test(name) || JOB_DIRECTORY.test(name) || name === LOCK;
}

/** Returns a unique job id, which becomes part of the name of the job's directory. */
export function newJobId(): string {
  return `${unixMs().toString(36)}-${randomBytes(4).toString('hex')}`;
}

export function directoryOfJob(out: string, jobId: string): string {
  return join(out, `${PREFIX}${jobId}`);
}

export interface OutputOptions {
  /** The output directory, which is created if necessary. */
  readonly out: string;
  /** From `newJobId()`. */
  readonly jobId: string;
  /** Replace the output of an earlier job. */
  readonly force: boolean;
}

export class OutputDirectory {
  /** The absolute path of the output directory. */
  readonly out: string;
  /** Where the job's attempts write: `JobSpec.directory`. */
  readonly directory: string;
  readonly #force: boolean;
  readonly #release: () => void;
  /** True if this job created the output directory. */
  readonly wasMade: boolean;
  #isOpen = true;

  /**
   * Locks the output directory for a job. Rejects with `OUTPUT` if it cannot be created, if it
   * already has output and `force` is not set, or if another job is using it.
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

  /**
   * Renames the files of all partitions to their final names. Old output stays until this point.
   */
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

  /**
   * Releases the lock but keeps the job's directory, for a cluster to run
   * (external/planned-job.ts).
   */
  handOver(): void {
    this.#isOpen = false;
    this.#release();
    removeIfEmpty(join(this.out, LOCK));
  }

  /** Removes everything except the output, whether or not the job succeeded. */
  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    removeTree(this.directory);
    this.#leave();
  }

  #leave(): void {
    this.handOver();
    if (this.wasMade) removeIfEmpty(this.out);
  }

  #refuseOldOutput(): void {
    if (this.#force) return;
    const old = readdirSync(this.out).find((name) => OUTPUT_NAME.test(name));
    if (old === undefined) return;
    throw new ConclaveError(
      'OUTPUT',
      `${this.out} already contains ${old}; choose another directory with --out, or replace ` +
        'the old output with --force',
    );
  }
}

/** `from` is a path, and `to` is a name in the output directory. */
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
      // A finishing job may remove the lock directory between these two steps.
      const isRace = (error as NodeJS.ErrnoException).code === 'ENOENT' && attempt < 3;
      if (!isRace) throw asOutputError(out, error);
    }
  }
}

/** Lists the job directories in `out`, both active and abandoned. */
export function jobsIn(out: string): readonly string[] {
  if (!existsSync(out)) return [];
  const names = readdirSync(out).filter((name) => JOB_DIRECTORY.test(name));
  return names.map((name) => join(out, name));
}

/** Cleans up after dead jobs. The caller holds the lock, so no local job is running here. */
function removeLeftovers(out: string): void {
  for (const directory of jobsIn(out)) {
    if (existsSync(join(directory, PLAN_FILE)) && !existsSync(join(directory, FAILED_FILE))) {
      const remedy =
        'let it finish (if Conclave submitted it, repeat its command to reattach), or remove';
      const message = `${out} has an unfinished cluster job: ${remedy} ${directory}`;
      throw new ConclaveError('OUTPUT', message);
    }
    if (existsSync(join(directory, COMMIT_FILE))) finishCommit(out, directory);
    removeTree(directory);
  }
}

/** Idempotent, so it can be repeated after a crash at any point. */
function finishCommit(out: string, directory: string): void {
  const path = join(directory, COMMIT_FILE);
  renameAll(out, JSON.parse(readFileSync(path, 'utf8')) as readonly Rename[]);
  removeFile(path);
}

/**
 * Moves the files into the output directory and removes any other output files. It is idempotent,
 * and several processes may run it concurrently.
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
      // The file has already been renamed.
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
    // The directory is not empty, or no longer exists.
  }
}

function asOutputError(out: string, cause: unknown): ConclaveError {
  if (cause instanceof ConclaveError && cause.code === 'OUTPUT') return cause;
  const message =
    codeOf(cause) === 'DATA_LOCKED'
      ? `another job is writing to ${out}; choose another with --out`
      : `cannot write to ${out}: ${messageOf(cause)}`;
  return new ConclaveError('OUTPUT', message, { cause });
}
