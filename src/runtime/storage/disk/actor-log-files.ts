/**
 * The files of a persistent actor or partition, and the two records that reveal a lost segment:
 *
 * - `log-ids/NAME.actor` is the log's identity (`log-identity.ts`), with its newest segment and its
 *   synced end. Unlike a replica's, it is optional and is not synced. A power failure can only set
 *   it back or lose it, and the next start then checks less.
 * - The _start mark_ is an empty file next to the segments. Its name has the number of the oldest
 *   segment that the log needs, or 0 if the log needs only its last record.
 *
 * Releases up to 0.8.0 delete segments without updating either record. The mark is therefore named
 * like one of their temporary files, which they delete when they open the log.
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

/** With a dot in its name, the checks of replicas ignore the file, also in earlier releases. */
export const ACTOR_SUFFIX = '.actor';
const START_MARK = /^segment-(\d{8,15})\.tmp$/;

/** The records from which an actor recovers its state. */
export type NeededRecords = 'all' | 'last';

/** The numbers of the start marks among these file names. After a crash, the highest counts. */
export function startMarksIn(names: readonly string[]): number[] {
  return names.flatMap((name) => START_MARK.exec(name)?.slice(1).map(Number) ?? []);
}

/** From now on, the actor starts with any files that its directory has. */
export function forgetActorLog(directory: string): void {
  forgetLogIdentity(directory + ACTOR_SUFFIX);
}

export class ActorLogFiles extends NodeFiles {
  readonly needed: NeededRecords;
  #isClosed = false;

  constructor(directory: string, needed: NeededRecords) {
    super(directory);
    this.needed = needed;
  }

  /** Accepts the present segments as the whole log. Call it before the log is opened. */
  startRecording(fsync: FsyncPolicy): LogIdentityRecorder {
    // The identity must not outlast the directory, whose entry a log without fsync does not sync.
    if (fsync === 'never') syncDirectory(dirname(this.path));
    if (this.#mark(this.needed === 'all' ? this.#oldestSegment() : 0)) syncDirectory(this.path);
    const directory = this.path + ACTOR_SUFFIX;
    const path = identityPath(directory);
    return new LogIdentityRecorder(
      {
        path,
        read: () => readIdentityFile(directory) ?? new Uint8Array(),
        reread: () => undefined,
        replace: (bytes) => {
          if (existsSync(path)) new DiskIdentityFile(directory).replace(bytes);
          else tryCreate(path, bytes);
        },
        overwrite: (bytes) => overwrite(path, bytes),
        sync: () => {},
      },
      crc32,
    );
  }

  /** The mark passes a segment durably before that segment is deleted. */
  override remove(name: string): void {
    if (this.needed === 'all') syncDirectory(this.path, () => this.#markAfter(name));
    super.remove(name);
  }

  override removeThen(name: string, done: (error: Error | null) => void): void {
    const marked = (error: Error | null): void => {
      // After `close`, the next incarnation may have accepted the segment as a part of its log.
      if (error === null && !this.#isClosed) super.removeThen(name, done);
      else done(error ?? new Error(`${this.path} was closed during a sync`));
    };
    if (this.needed === 'last') marked(null);
    else syncDirectorySoon(this.path, marked, () => this.#markAfter(name));
  }

  override close(): void {
    this.#isClosed = true;
    super.close();
  }

  /** Skips a segment without records, such as the placeholder of `redoLastDeletion`. */
  #oldestSegment(): number {
    const names = this.list();
    const hasRecords = (name: string) =>
      statSync(join(this.path, name)).size > SEGMENT_HEADER_BYTES;
    return Number.parseInt(names.find(hasRecords) ?? names.at(-1) ?? '1', 10);
  }

  #markAfter(name: string): void {
    this.#mark(Number.parseInt(name, 10) + 1);
  }

  /** Returns true if it has deleted another mark. */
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
    // An actor must start on a full disk too. Without this file, the next start checks less.
  }
}

/** Keeps no descriptor open, because a system may have thousands of actors. */
function overwrite(path: string, bytes: Uint8Array): void {
  const fd = openSync(path, 'r+');
  try {
    writeFully(fd, bytes, 0);
  } finally {
    closeSync(fd);
  }
}
