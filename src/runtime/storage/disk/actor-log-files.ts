/**
 * The files of a persistent actor or partition, and two small files that reveal a lost segment:
 *
 * - `log-ids/NAME.actor` is the log's identity (`log-identity.ts`), with its newest segment and its
 *   synced end. Unlike a replica's, it is optional and is not synced. After a power failure it may
 *   be missing or behind the log, but never ahead. The next start then misses some losses.
 * - The _start mark_ is an empty file next to the segments. Its name has the number of the oldest
 *   segment that the log needs. Before cluster version 7, a named actor needs only its last record,
 *   and its mark is 0.
 *
 * At cluster version 6, segments may have been deleted without an update of either file. The mark
 * is named like a temporary file, so such a log has lost its mark too.
 */
import { closeSync, existsSync, openSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { syncDirectory, syncDirectorySoon } from '../files/atomic-file.js';
import { PRIVATE_FILE } from '../files/file-modes.js';
import { writeFully } from '../files/full-transfers.js';
import { removeFile } from '../files/held-files.js';
import type { FsyncPolicy } from '../log/actor-log.js';
import { SEGMENT_HEADER_BYTES } from '../log/log-format.js';
import { LogIdentityRecorder } from '../log/log-identity.js';
import { forgetLogIdentity } from './disk-log-identity.js';
import {
  DiskIdentityFile,
  identityPath,
  makeFolderFor,
  readIdentityFile,
} from './log-identity-file.js';
import { NodeFiles } from './node-files.js';

/** With a dot in its name, the checks of replicas ignore the file. */
export const ACTOR_SUFFIX = '.actor';
const START_MARK = /^segment-(\d{8,15})\.tmp$/;

export type LogOwner = 'actor' | 'partition';

/** The numbers of the start marks among these file names. After a crash, the highest counts. */
export function startMarksIn(names: readonly string[]): number[] {
  return names.flatMap((name) => START_MARK.exec(name)?.slice(1).map(Number) ?? []);
}

/** Deletes the log's identity, so that the next start accepts the segments that it finds. */
export function forgetActorLog(directory: string): void {
  forgetLogIdentity(directory + ACTOR_SUFFIX);
}

export class ActorLogFiles extends NodeFiles {
  readonly #owner: LogOwner;
  #isClosed = false;
  #identityFd: number | undefined;

  constructor(directory: string, owner: LogOwner) {
    super(directory);
    this.#owner = owner;
  }

  /** Accepts the present segments as the whole log. Call it before the log is opened. */
  startRecording(fsync: FsyncPolicy): LogIdentityRecorder {
    // The identity must not outlast the directory, whose entry a log without fsync does not sync.
    if (fsync === 'never') syncDirectory(dirname(this.path));
    if (this.#mark(this.#oldestSegment())) syncDirectory(this.path);
    const directory = this.path + ACTOR_SUFFIX;
    const path = identityPath(directory);
    return new LogIdentityRecorder(
      {
        path,
        read: () => readIdentityFile(directory) ?? new Uint8Array(),
        reread: () => undefined,
        replace: (bytes) => {
          this.#closeIdentity();
          if (existsSync(path)) new DiskIdentityFile(directory).replace(bytes);
          else tryCreate(path, bytes);
        },
        overwrite: (bytes) => this.#overwrite(path, bytes),
        sync: () => {},
      },
      crc32,
    );
  }

  /** Advances and syncs the mark first, so that a crash never leaves it at a deleted segment. */
  override remove(name: string): void {
    syncDirectory(this.path, () => this.#markAfter(name));
    super.remove(name);
  }

  override removeThen(name: string, done: (error: Error | null) => void): void {
    const marked = (error: Error | null): void => {
      // After `close`, the next incarnation may have accepted the segment as a part of its log.
      if (error === null && !this.#isClosed) super.removeThen(name, done);
      else done(error ?? new Error(`${this.path} was closed during a sync`));
    };
    syncDirectorySoon(this.path, marked, () => this.#markAfter(name));
  }

  override close(): void {
    this.#isClosed = true;
    this.#closeIdentity();
    super.close();
  }

  /** Only a partition keeps the descriptor, because a system may have thousands of named actors. */
  #overwrite(path: string, bytes: Uint8Array): void {
    this.#identityFd ??= openSync(path, 'r+');
    try {
      writeFully(this.#identityFd, bytes, 0);
    } finally {
      if (this.#owner === 'actor' || this.#isClosed) this.#closeIdentity();
    }
  }

  #closeIdentity(): void {
    const fd = this.#identityFd;
    this.#identityFd = undefined;
    if (fd !== undefined) closeSync(fd);
  }

  /** Skips the placeholder of `redoLastDeletion`, which a journal's replay may delete. */
  #oldestSegment(): number {
    const names = this.list();
    const oldest = names.find((it) => statSync(join(this.path, it)).size !== SEGMENT_HEADER_BYTES);
    return Number.parseInt(oldest ?? names.at(-1) ?? '1', 10);
  }

  #markAfter(name: string): void {
    this.#mark(Number.parseInt(name, 10) + 1);
  }

  /** Moves the mark to `segment`, without a sync. Returns true if another mark was deleted. */
  #mark(segment: number): boolean {
    const pathOf = (it: number) => join(this.path, `segment-${String(it).padStart(8, '0')}.tmp`);
    const marks = startMarksIn(readdirSync(this.path));
    if (!marks.includes(segment)) tryCreate(pathOf(segment), new Uint8Array());
    const others = marks.filter((it) => it !== segment);
    for (const other of others) removeFile(pathOf(other));
    return others.length > 0;
  }
}

function tryCreate(path: string, bytes: Uint8Array): void {
  try {
    makeFolderFor(path);
    writeFileSync(path, bytes, { mode: PRIVATE_FILE });
  } catch {
    // An actor must start on a full disk too. Without this file, the next start skips a check.
  }
}
