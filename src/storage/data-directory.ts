/**
 * The directory that a system keeps its data in: a version file, a lock against a second process,
 * and a sub-directory for every actor. The main thread opens it; worker threads are given the
 * paths of their actors.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { Address } from '../../actors/ports.js';
import { ConclaveError, messageOf } from '../errors.js';
import { OF_DESKTOP, OF_VOLUME } from '../system.js';
import { syncDirectory, TEMPORARY_SUFFIX, writeFileAtomic } from './atomic-file.js';
import { makePrivate, PRIVATE_DIRECTORY, PRIVATE_FILE } from './file-modes.js';
import { removeTree } from './held-files.js';
import { makeDirectories } from './make-directories.js';
import { holdDirectory, isLockName } from './process-lock.js';

/** The layout of a data directory; a release that cannot read an older one raises it. */
export const DATA_VERSION = 1;

const VERSION_FILE = 'conclave-data.json';
export const ACTORS = 'actors';
/** Encoded names up to this length are used as they are; file systems allow 255 bytes. */
const NAME_LENGTH_MAX = 160;
/** Most programs of Windows can neither copy nor remove what has such a name. */
const DEVICE = /^(con|prn|aux|nul|com\d|lpt\d)$/;
/** A directory with nothing else is empty. */
const OF_SYSTEM = [...OF_VOLUME, ...OF_DESKTOP];

export class DataDirectory {
  readonly path: string;
  readonly #release: () => void;
  #isOpen = true;

  private constructor(path: string, release: () => void) {
    this.path = path;
    this.#release = release;
  }

  /**
   * Opens a data directory, or makes one of a path that is empty or does not exist. Rejects with
   * `DATA_LOCKED` if a living process uses it, `DATA_VERSION` if another version wrote it or it
   * holds something else, `STORAGE` if it cannot be made or written.
   */
  static async open(path: string): Promise<DataDirectory> {
    const absolute = resolve(path);
    try {
      makeDirectory(absolute);
      const release = await holdDirectory(absolute);
      try {
        checkVersion(absolute);
        makeDirectory(join(absolute, ACTORS));
        return new DataDirectory(absolute, release);
      } catch (error) {
        release();
        throw error;
      }
    } catch (error) {
      throw asStorageError(absolute, error);
    }
  }

  /** The directory of one actor, made if need be. Different names have different directories. */
  actorDirectory(name: Address): string {
    if (!this.#isOpen) throw new ConclaveError('CLOSED', `${this.path} has been closed`);
    const path = actorPath(this.path, name);
    try {
      makeDirectory(dirname(path));
      // Whoever opens the log in it makes it durable: many actors begin at once, on slow disks too.
      makeDirectories(path, undefined, PRIVATE_DIRECTORY);
    } catch (error) {
      throw asStorageError(path, error);
    }
    return path;
  }

  /** Lets another process have it. No actor may use its directory any more. */
  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#release();
  }
}

/** Where an actor has what it keeps, if it has been started. */
export function actorPath(dataDir: string, name: Address): string {
  const plain = join(dataDir, ACTORS, name);
  // Version 0.1.0 took the names of devices as they are.
  if (DEVICE.test(name) && existsSync(plain)) return plain;
  return join(dataDir, ACTORS, directoryNameOf(name));
}

/** Removes what an actor that will have no other life has in a data directory that is open. */
export function removeActorDirectory(dataDir: string, name: Address): void {
  removeTree(actorPath(dataDir, name));
}

/**
 * A name that every file system takes, and tells from all others even if it ignores case. Letters
 * other than a–z and all signs are written `%xx` by their UTF-8 bytes; long names end in a hash.
 */
export function directoryNameOf(name: Address): string {
  if (DEVICE.test(name)) return `${name}%`;
  let encoded = '';
  for (const byte of Buffer.from(name)) {
    const letter = String.fromCharCode(byte);
    encoded += /[a-z0-9_-]/.test(letter) ? letter : `%${byte.toString(16).padStart(2, '0')}`;
  }
  if (encoded === '') return '%';
  if (encoded.length <= NAME_LENGTH_MAX) return encoded;
  const hash = createHash('sha256').update(name).digest('hex');
  return `${encoded.slice(0, NAME_LENGTH_MAX - hash.length - 1)}~${hash}`;
}

function checkVersion(directory: string): void {
  const path = join(directory, VERSION_FILE);
  const names = readdirSync(directory).filter((name) => !OF_SYSTEM.includes(name));
  if (names.includes(VERSION_FILE)) {
    const version = readVersion(path);
    if (version === DATA_VERSION) return;
    throw new ConclaveError(
      'DATA_VERSION',
      `${directory} was written by version ${version} of the data format, this release has ` +
        `${DATA_VERSION}; use the release that wrote it, or another directory`,
    );
  }
  if (names.some((name) => !isLockName(name) && !name.endsWith(TEMPORARY_SUFFIX))) {
    throw new ConclaveError(
      'DATA_VERSION',
      `${directory} holds files but no ${VERSION_FILE}: it is not a data directory; ` +
        'use an empty one',
    );
  }
  // An empty directory that was prepared for us, by systemd for example, is usually 0755.
  makePrivate(directory);
  const content = JSON.stringify({ format: 'conclave-data', version: DATA_VERSION });
  writeFileAtomic(path, [Buffer.from(`${content}\n`)], PRIVATE_FILE);
}

function readVersion(path: string): unknown {
  try {
    const content = JSON.parse(readFileSync(path, 'utf8')) as { version?: unknown } | null;
    return content?.version ?? 'unknown';
  } catch (error) {
    const message = `${path} is damaged at byte 0: ${messageOf(error)}`;
    throw new ConclaveError('DATA_CORRUPT', message, { cause: error });
  }
}

/** Makes a directory and those above it, durably. */
function makeDirectory(path: string): void {
  makeDirectories(path, (made) => syncDirectory(dirname(made)), PRIVATE_DIRECTORY);
}

function asStorageError(path: string, cause: unknown): ConclaveError {
  if (cause instanceof ConclaveError) return cause;
  const message = `the data directory ${path} cannot be used: ${messageOf(cause)}`;
  return new ConclaveError('STORAGE', message, { cause });
}
