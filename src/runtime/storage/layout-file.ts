/** Reads and atomically writes the small JSON files that describe a data directory's contents. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { howToOpen } from '../support/content-kinds.js';
import { ConclaveError, messageOf, storageError } from '../support/errors.js';
import { writeFileAtomic } from './atomic-file.js';
import { PRIVATE_FILE } from './file-modes.js';

/** The name of the layout file for each kind of system. */
export const LAYOUT_FILES = { group: 'raft.json', shards: 'shards.json' } as const;
export type LayoutKind = keyof typeof LAYOUT_FILES;

const KINDS: Readonly<Record<LayoutKind, string>> = {
  group: 'one group without shards',
  shards: 'groups with shards',
};

export function hasLayout(dataDir: string, kind: LayoutKind): boolean {
  return existsSync(join(dataDir, LAYOUT_FILES[kind]));
}

/** Throws `USAGE` if the directory holds another kind of system. */
export function assertLayoutKind(dataDir: string, kind: LayoutKind): void {
  const other = kind === 'group' ? 'shards' : 'group';
  if (!hasLayout(dataDir, other)) return;
  const message = `${dataDir} was made for ${KINDS[other]}, not for ${KINDS[kind]}`;
  throw new ConclaveError('USAGE', `${message}: start it with the options that created it`);
}

/** Throws `USAGE` if the directory was made for other content. Older ones recorded none. */
export function assertContent(dataDir: string, found: string | undefined, wanted: string): void {
  if (found === undefined || found === wanted) return;
  const message = `${dataDir} was made for '${found}', not for '${wanted}'`;
  throw new ConclaveError('USAGE', `${message}: ${howToOpen(found)}, or use another directory`);
}

export interface Versioned {
  readonly version: number;
}

/**
 * Returns the file's contents, or undefined if it does not exist. `check` must throw if a field is
 * missing. Throws `DATA_CORRUPT`, `DATA_VERSION` or `STORAGE`.
 */
export function readLayoutFile<T extends Versioned>(
  path: string,
  version: number,
  check: (found: Partial<T>) => T,
): T | undefined {
  let content: string;
  try {
    content = readFileSync(path, 'utf8');
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    throw storageError(`${path} cannot be read`, cause);
  }
  try {
    const found = (JSON.parse(content) ?? {}) as Partial<T>;
    const { version: stored = version } = found;
    if (Number.isInteger(stored) && stored >= 1 && stored <= version) return check(found);
    const message = `${path} was written by version ${found.version}, this release has ${version}`;
    throw new ConclaveError('DATA_VERSION', message);
  } catch (cause) {
    if (cause instanceof ConclaveError) throw cause;
    const message = `${path} is damaged at byte 0: ${messageOf(cause)}`;
    throw new ConclaveError('DATA_CORRUPT', message, { cause });
  }
}

/** This process must hold the directory's lock. Throws `STORAGE`. */
export function writeLayoutFile(path: string, layout: Versioned): void {
  try {
    writeFileAtomic(path, [new TextEncoder().encode(`${JSON.stringify(layout)}\n`)], PRIVATE_FILE);
  } catch (cause) {
    throw storageError(`${path} cannot be written`, cause);
  }
}
