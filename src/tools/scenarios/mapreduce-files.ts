/**
 * The shared file system of the `mapreduce` scenario. Renames are atomic, and writes can stop
 * halfway.
 */
import { getOrAdd } from '../../../actors/get-or-add.js';
import {
  parseAttemptId,
  type ReduceInput,
  type ResultFile,
} from '../../../machines/mapreduce/job-spec.js';

/** The suffix of a file that is still being written. */
const TEMPORARY = '.tmp';

export class SimFiles {
  readonly #contents = new Map<string, string>();
  /**
   * The workers that have written each attempt's files. There are several only if the user has
   * restarted the coordinator, which reuses the ids. A real second job has a directory of its own.
   */
  readonly #writers = new Map<string, Set<string>>();

  writersOf(attempt: string): Set<string> {
    return getOrAdd(this.#writers, attempt, () => new Set());
  }

  /** Writes a part of a file under its temporary name, as a crash in the middle leaves it. */
  writePart(path: string, contents: string, length: number): void {
    this.#contents.set(path + TEMPORARY, contents.slice(0, length));
  }

  /** Writes a file under its final name, and returns its description for the coordinator. */
  write(path: string, partition: number, contents: string): ResultFile {
    this.#contents.delete(path + TEMPORARY);
    this.#contents.set(path, contents);
    return describe(path, partition, contents);
  }

  /** Returns the contents of an attempt's complete files, in the order of writing. */
  ofAttempt(directory: string, attempt: string): readonly string[] {
    return [...this.#contents]
      .filter(([path]) => path.startsWith(`${directory}/${attempt}/`) && !path.endsWith(TEMPORARY))
      .map(([, contents]) => contents);
  }

  /** Lists the files that any map attempt has written for this reduce, even one that has lost. */
  allFor({ index }: { readonly index: number }): readonly ReduceInput[] {
    return [...this.#contents].flatMap(([path, contents]) => {
      const [, attempt = '', name] = path.split('/');
      const task = parseAttemptId(attempt);
      if (task?.kind !== 'map' || name !== String(index)) return [];
      return { map: task.index, attempt, file: describe(path, index, contents) };
    });
  }

  /** Returns the contents, or undefined if the file is missing or corrupt. */
  read(file: ResultFile): string | undefined {
    const contents = this.#contents.get(file.path);
    const isWhole = contents?.length === file.bytes && checksumOf(contents) === file.checksum;
    return isWhole ? contents : undefined;
  }

  has(path: string): boolean {
    return this.#contents.has(path);
  }

  remove(path: string): boolean {
    return this.#contents.delete(path);
  }

  /** Removes the last byte of a file. */
  damage(path: string): void {
    const contents = this.#contents.get(path);
    if (contents !== undefined) this.#contents.set(path, contents.slice(0, -1));
  }

  /** Removes all files of an attempt, complete or not. */
  removeAttempt(directory: string, attempt: string): void {
    this.#writers.delete(attempt);
    for (const path of [...this.#contents.keys()]) {
      if (path.startsWith(`${directory}/${attempt}/`)) this.#contents.delete(path);
    }
  }
}

function describe(path: string, partition: number, contents: string): ResultFile {
  return {
    partition,
    path,
    offset: 0,
    bytes: contents.length,
    records: contents.split('\n').length - 1,
    checksum: checksumOf(contents),
  };
}

/** FNV-1a, 32 bits. */
function checksumOf(contents: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < contents.length; i++) {
    hash = Math.imul(hash ^ contents.charCodeAt(i), 0x01000193);
  }
  return hash >>> 0;
}
