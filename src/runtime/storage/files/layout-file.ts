/** Reads and atomically writes the small JSON files that describe a data directory's contents. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { isOn, type StoreLayout } from '../../../../machines/topology/layout.js';
import { howToOpen } from '../../support/content-kinds.js';
import { ConclaveError, storageError } from '../../support/errors.js';
import { writeFileAtomic } from './atomic-file.js';
import { PRIVATE_FILE } from './file-modes.js';
import { metadataCorrupt } from './metadata-errors.js';

/** The name of the layout file for each kind of system. */
export const LAYOUT_FILES = { group: 'raft.json', shards: 'shards.json' } as const;
export type LayoutKind = keyof typeof LAYOUT_FILES;
/** The file with a cluster member's name and disk id; see `identity-file.ts`. */
export const SERVER_FILE = 'server.json';

const KINDS: Readonly<Record<LayoutKind, string>> = {
  group: 'one group without shards',
  shards: 'groups with shards',
};

export function hasLayout(dataDir: string, kind: LayoutKind): boolean {
  return existsSync(join(dataDir, LAYOUT_FILES[kind]));
}

export function hasStore(dataDir: string): boolean {
  return hasLayout(dataDir, 'shards') || hasLayout(dataDir, 'group');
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
  const advice = `${howToOpen(found)}, or use another directory (--data, or dataDir)`;
  throw new ConclaveError('USAGE', `${message}: ${advice}`);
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
    const { fileCrc, ...found } = JSON.parse(content) ?? {};
    if (fileCrc !== undefined && fileCrc !== checksumOf(found)) {
      throw new Error('it fails its checksum');
    }
    const { version: stored = version } = found;
    if (Number.isInteger(stored) && stored >= 1 && stored <= version) return check(found);
    const message = `${path} was written by version ${found.version}, this release has ${version}`;
    throw new ConclaveError('DATA_VERSION', message);
  } catch (cause) {
    if (cause instanceof ConclaveError) throw cause;
    throw metadataCorrupt(path, cause);
  }
}

/** The store checks the version of its layout later, when it opens the layout. */
const ANY_VERSION = Number.MAX_SAFE_INTEGER;

/** The fields of both kinds of layout that name replicas. */
interface ReplicaNames extends Versioned {
  readonly nodes?: readonly string[];
  readonly controllers?: readonly string[];
  readonly groups?: readonly { readonly nodes: readonly string[] }[];
}

/** The replicas in a directory's layout. Throws the errors of `readLayoutFile`. */
export function listedReplicas(dataDir: string): readonly string[] {
  return Object.values(LAYOUT_FILES).flatMap((name) => {
    const found = readLayoutFile<ReplicaNames>(join(dataDir, name), ANY_VERSION, (layout) => {
      const { version = 1, nodes = [], controllers = [], groups = [] } = layout;
      return {
        version,
        nodes: [...nodes, ...controllers, ...groups.flatMap((it) => [...it.nodes])],
      };
    });
    return found?.nodes ?? [];
  });
}

/** This server's `listedReplicas`. Returns undefined if a file is missing or unreadable. */
export function localReplicas(dataDir: string): readonly string[] | undefined {
  const read = <T>(name: string) =>
    readLayoutFile<T & Versioned>(join(dataDir, name), ANY_VERSION, (it) => it as T & Versioned);
  try {
    if (!hasStore(dataDir)) return undefined;
    const layout = read<StoreLayout>(LAYOUT_FILES.shards);
    if (layout?.servers === undefined) return listedReplicas(dataDir);
    const server = read<{ server?: string }>(SERVER_FILE)?.server;
    if (server === undefined) return undefined;
    return listedReplicas(dataDir).filter((node) => isOn(layout, node, server));
  } catch {
    // The store reports the error when it opens the file.
    return undefined;
  }
}

/** Whether the layout is that of a cluster. Throws the errors of `readLayoutFile`. */
export function listsServers(dataDir: string): boolean {
  const path = join(dataDir, LAYOUT_FILES.shards);
  return 'servers' in (readLayoutFile(path, ANY_VERSION, (it) => it as Versioned) ?? {});
}

/** It covers the values and not the text, so other indentation or line endings do not matter. */
function checksumOf(layout: object): number {
  return crc32(JSON.stringify(layout));
}

/** This process must hold the directory's lock. Throws `STORAGE`. */
export function writeLayoutFile(path: string, layout: Versioned): void {
  try {
    const stored = { ...layout, fileCrc: checksumOf(layout) };
    writeFileAtomic(path, [new TextEncoder().encode(`${JSON.stringify(stored)}\n`)], PRIVATE_FILE);
  } catch (cause) {
    throw storageError(`${path} cannot be written`, cause);
  }
}
