/**
 * How much room a data directory has left, and how much of it its actors need to go on: a snapshot
 * is written before what it replaces may go, and holds at most what was there.
 */
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ConclaveError } from '../errors.js';
import { ACTORS } from '../storage/data-directory.js';
import { freeBytesReader } from '../storage/free-space.js';
import { isShort } from './shortage.js';

export { isShort };

export interface DiskSpace {
  readonly freeBytes: number;
  /** With less than that the next snapshots may find no room. */
  readonly reserveBytes: number;
}

const RESERVE_BYTES_MIN = 64 * 1024 * 1024;

/** For the operator, when that has changed. */
export function adviceOn(space: DiskSpace): string {
  const free = `${Math.floor(space.freeBytes / 2 ** 20)} MiB free on the disk of the data`;
  return isShort(space)
    ? `${free}: what adds data is refused; free space, or delete keys`
    : `${free}: everything is executed again`;
}

/**
 * Reads the space again and again. Rejects with what the file system says, and with `STORAGE` when
 * it does not say how much is free. `isOutOfRoom`: a write has just failed for lack of room, which
 * a quota explains that the file system does not tell: nothing is free then.
 */
export function diskSpaceReader(
  dataDir: string,
  isOutOfRoom: () => boolean = () => false,
): () => Promise<DiskSpace> {
  const readFree = freeBytesReader(dataDir);
  return async () => {
    const [found, reserveBytes] = await Promise.all([readFree(), reserveOf(dataDir)]);
    const freeBytes = isOutOfRoom() ? 0 : found;
    if (freeBytes !== undefined) return { freeBytes, reserveBytes };
    throw new ConclaveError('STORAGE', `${dataDir}: how much room there is cannot be known`);
  };
}

/** Once; as a `diskSpaceReader`. */
export function diskSpaceOf(dataDir: string): Promise<DiskSpace> {
  return diskSpaceReader(dataDir)();
}

async function reserveOf(dataDir: string): Promise<number> {
  if (!(await readdir(dataDir)).includes(ACTORS)) return RESERVE_BYTES_MIN;
  // Beside them may be what belongs to the volume, and cannot be read.
  const actors = join(dataDir, ACTORS);
  const names = await readdir(actors, { recursive: true });
  // What is temporary has its room already, or is thrown away.
  const lasting = names.filter((name) => !name.endsWith('.tmp'));
  const sizes = await Promise.all(lasting.map((name) => fileBytes(join(actors, name))));
  const usedBytes = sizes.reduce((sum, size) => sum + size, 0);
  return Math.max(RESERVE_BYTES_MIN, usedBytes);
}

/** 0 of a directory, and of what has gone meanwhile. */
async function fileBytes(path: string): Promise<number> {
  const found = await stat(path).catch(() => undefined);
  return found?.isFile() === true ? found.size : 0;
}
