/**
 * The files of a system's backup. They are those of a data directory, with two differences:
 *
 * - The logs have no identities or start marks. Their first start creates those.
 * - The manifest stands for the version file. A backup without its manifest therefore does not
 *   open, and neither does a backup in a release that would not check it.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, lstatSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { mkdir, open, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import { isSupportedVersion } from '../../../../actors/cluster-version.js';
import { OF_DESKTOP, OF_VOLUME, slashed } from '../../../runtime/platform/system.js';
import { ACTORS } from '../../../runtime/storage/directory/actor-path.js';
import { VERSION_FILE, writeVersion } from '../../../runtime/storage/directory/data-directory.js';
import {
  syncDirectory,
  syncDirectorySoon,
  TEMPORARY_SUFFIX,
} from '../../../runtime/storage/files/atomic-file.js';
import { PRIVATE_DIRECTORY, PRIVATE_FILE } from '../../../runtime/storage/files/file-modes.js';
import { removeFile, renameDirectory } from '../../../runtime/storage/files/held-files.js';
import { makeDirectories } from '../../../runtime/storage/files/make-directories.js';
import {
  encodeSegmentHeader,
  LOG_ID_BYTES,
  SECTOR_BYTES,
  SEGMENT_HEADER_BYTES,
  sealBatch,
  segmentSeed,
} from '../../../runtime/storage/log/log-format.js';
import { segmentName } from '../../../runtime/storage/log/log-recovery.js';
import { ConclaveError, storageError } from '../../../runtime/support/errors.js';
import { listOf } from '../../../runtime/support/list-of.js';
import type { RecordBatch } from './backup-capture.js';

export const MANIFEST = 'conclave-backup.json';
const FORMAT = 'conclave-system-backup';

export interface BackupManifest {
  readonly format: typeof FORMAT;
  /** The version of the data format. */
  readonly version: number;
  readonly createdAt: string;
  /** By their paths in `actors/`. */
  readonly files: Record<string, { readonly sizeBytes: number; readonly crc32: number }>;
}

const syncFolder = promisify((path: string, done: (error: Error | null) => void) =>
  syncDirectorySoon(path, done),
);

/** Throws unless the path is absent or an empty directory, such as the root of a new volume. */
export function assertUnused(path: string): void {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return;
  const isOfSystem = (name: string): boolean =>
    OF_VOLUME.includes(name) || OF_DESKTOP.includes(name);
  if (statSync(path).isDirectory() && readdirSync(path).every(isOfSystem)) return;
  throw new Error('it exists, and a backup overwrites nothing; choose a new or empty directory');
}

/**
 * Writes a backup, with the manifest last. An existing directory stays in place, because it may be
 * a mount point, or have its own owner and mode. A new one gets its name once it is complete.
 */
export class BackupWriter {
  sizeBytes = 0;
  readonly #path: string;
  /** The directory that receives the files: `#path`, or a temporary one next to it. */
  readonly #target: string;
  readonly #files: BackupManifest['files'] = {};
  /** The paths that `discard` deletes. */
  readonly #created: string[] = [];

  constructor(path: string) {
    const name = `.${basename(path)}-${randomBytes(6).toString('hex')}${TEMPORARY_SUFFIX}`;
    this.#path = path;
    this.#target = existsSync(path) ? path : join(dirname(path), name);
  }

  async begin(): Promise<void> {
    if (this.#target !== this.#path) {
      makeDirectories(dirname(this.#path), (made) => syncDirectory(dirname(made)));
      await mkdir(this.#target, PRIVATE_DIRECTORY);
      this.#created.push(this.#target);
    }
    // This fails if another process has begun a backup in the same directory.
    await mkdir(join(this.#target, ACTORS), PRIVATE_DIRECTORY);
    this.#created.push(join(this.#target, MANIFEST), join(this.#target, ACTORS));
    // A start would take a directory without this entry for a new data directory.
    await syncFolder(this.#target);
  }

  /** Writes one log, with a segment for each batch. `next` returns an empty batch at the end. */
  async writeLog(folder: string, next: () => Promise<RecordBatch>): Promise<void> {
    const directory = join(this.#target, ACTORS, folder);
    await mkdir(directory, PRIVATE_DIRECTORY);
    const logId = randomBytes(LOG_ID_BYTES);
    let firstSequence = 1;
    for (let number = 1; ; number++) {
      const batch = await next();
      if (batch.recordCount === 0) break;
      const end = SEGMENT_HEADER_BYTES + batch.bytes.length;
      const segment = new Uint8Array(Math.ceil(end / SECTOR_BYTES) * SECTOR_BYTES);
      const header = { number, firstSequence, logId, capacityBytes: segment.length };
      const place = { seed: segmentSeed(header, crc32), offset: SEGMENT_HEADER_BYTES };
      sealBatch(batch.bytes, { ...batch, ...place, firstSequence }, crc32);
      segment.set(encodeSegmentHeader(header, crc32));
      segment.set(batch.bytes, SEGMENT_HEADER_BYTES);
      const name = segmentName(number);
      await this.#write(join(directory, name), segment);
      this.#files[`${folder}/${name}`] = { sizeBytes: segment.length, crc32: crc32(segment) };
      firstSequence += batch.recordCount;
    }
    await syncFolder(directory);
  }

  async finish(
    fields: Pick<BackupManifest, 'version' | 'createdAt'>,
    signal: AbortSignal,
  ): Promise<void> {
    const manifest: BackupManifest = { format: FORMAT, ...fields, files: this.#files };
    await syncFolder(join(this.#target, ACTORS));
    const text = `${JSON.stringify(manifest, undefined, 2)}\n`;
    await this.#write(join(this.#target, MANIFEST), Buffer.from(text));
    await syncFolder(this.#target);
    signal.throwIfAborted();
    if (this.#target === this.#path) return;
    // The rename would replace an empty directory.
    if (existsSync(this.#path)) throw new Error('it was created during the backup; try again');
    renameDirectory(this.#target, this.#path);
    await syncFolder(dirname(this.#path));
  }

  /** Deletes an unfinished backup. Never rejects, so that the caller sees the first error. */
  async discard(): Promise<void> {
    for (const path of this.#created) {
      await rm(path, { recursive: true, force: true, maxRetries: 3 }).catch(() => {});
    }
  }

  async #write(path: string, bytes: Uint8Array): Promise<void> {
    const file = await open(path, 'wx', PRIVATE_FILE);
    try {
      await file.writeFile(bytes);
      await file.sync();
    } finally {
      await file.close();
    }
    this.sizeBytes += bytes.length;
  }
}

/**
 * Checks a backup against its manifest, and changes nothing. Returns undefined if the directory has
 * no manifest. Throws `DATA_MISSING`, `DATA_CORRUPT`, `DATA_VERSION` or `STORAGE`.
 */
export function checkBackup(directory: string): BackupManifest | undefined {
  if (!existsSync(join(directory, MANIFEST))) return undefined;
  const refusal = (code: 'DATA_MISSING' | 'DATA_CORRUPT', problem: string): ConclaveError => {
    const advice =
      'Nothing was changed. Copy the whole backup to a new directory, or use another one';
    return new ConclaveError(code, `cannot use the backup ${directory}: ${problem}. ${advice}`);
  };
  try {
    const manifest = parseManifest(readFileSync(join(directory, MANIFEST), 'utf8'));
    if (manifest === undefined) throw refusal('DATA_CORRUPT', `${MANIFEST} is corrupt`);
    if (!isSupportedVersion(manifest.version)) {
      const message = `${directory} has version ${manifest.version} of the data format`;
      throw new ConclaveError('DATA_VERSION', `${message}; use the release that wrote it`);
    }
    const actors = join(directory, ACTORS);
    const present = filesIn(actors);
    const missing = Object.keys(manifest.files).filter((path) => !present.has(path));
    if (missing.length > 0) throw refusal('DATA_MISSING', `${ACTORS}/ lacks ${listOf(missing)}`);
    for (const path of present) {
      const expected = manifest.files[path];
      const file = `${ACTORS}/${path}`;
      if (expected === undefined) throw refusal('DATA_CORRUPT', `${file} is not a part of it`);
      const bytes = readFileSync(join(actors, path));
      if (bytes.length !== expected.sizeBytes || crc32(bytes) !== expected.crc32) {
        throw refusal('DATA_CORRUPT', `${file} is corrupt or truncated`);
      }
    }
    return manifest;
  } catch (cause) {
    throw storageError(`the backup ${directory} cannot be read`, cause);
  }
}

/** Checks a backup, and turns it into a data directory. Any other directory stays as it is. */
export function adoptBackup(directory: string): void {
  const manifest = checkBackup(directory);
  if (manifest === undefined) return;
  try {
    writeVersion(join(directory, VERSION_FILE), manifest.version);
    // The manifest must not return after a crash, because the actors will change the files.
    syncDirectory(directory, () => removeFile(join(directory, MANIFEST)));
  } catch (cause) {
    throw storageError(`the backup ${directory} cannot become a data directory`, cause);
  }
}

function parseManifest(text: string): BackupManifest | undefined {
  try {
    const manifest = JSON.parse(text) as BackupManifest;
    const hasFiles = Object.values(manifest.files).every((it) => typeof it.crc32 === 'number');
    return manifest.format === FORMAT && hasFiles ? manifest : undefined;
  } catch {
    return undefined;
  }
}

/** The paths of all files in a folder and its subfolders. A copy may lack an empty folder. */
function filesIn(folder: string): Set<string> {
  const paths = existsSync(folder)
    ? readdirSync(folder, { recursive: true, encoding: 'utf8' })
    : [];
  const isData = (path: string): boolean =>
    !OF_DESKTOP.includes(basename(path)) && !statSync(join(folder, path)).isDirectory();
  return new Set(paths.filter(isData).map(slashed));
}
