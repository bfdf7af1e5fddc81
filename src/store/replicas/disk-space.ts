/**
 * Measures the free space of a data directory and the reserve that its actors need. A snapshot is
 * written before the files that it replaces are deleted, and can be as large as those files.
 */
import { constants, type Stats } from 'node:fs';
import { join } from 'node:path';
import { ACTORS } from '../../runtime/storage/directory/data-directory.js';
import { freeBytesReader } from '../../runtime/storage/files/free-space.js';
import { ioThreads } from '../../runtime/storage/files/io-threads.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { DELETE_KEYS, type DiskSpace, type FullDisk, isShort } from './shortage.js';

const RESERVE_BYTES_MIN = 64 * 1024 * 1024;
/**
 * Measuring the reserve takes a system call per file. While there is ample space, a reading is
 * therefore reused until the free space has changed by this much, or it has been reused this often.
 */
const REUSE = { bytes: 4 * 1024 * 1024, count: 30 } as const;

/** The message for the operator when disk space runs low or recovers. */
export function adviceOn(space: DiskSpace, remedy = DELETE_KEYS): string {
  const free = `${Math.floor(space.freeBytes / 2 ** 20)} MiB free on the data disk`;
  return isShort(space)
    ? `${free}: writes that add data are refused; free disk space, or ${remedy}`
    : `${free}: writes are accepted again`;
}

/** The error message for a write that another server has no space for. */
export function peerAdviceOn({ server }: FullDisk, remedy = DELETE_KEYS): string {
  const problem = `the data disk of server '${server}' is nearly full`;
  return `${problem}: writes that add data are refused; free disk space there, or ${remedy}`;
}

/**
 * Returns a function that reads the disk space. That function rejects with the file system's error,
 * or with `STORAGE` if the free space is unknown. While `isDiskFull` reports a recent disk-full
 * error, the free space counts as 0, because the file system does not report quotas.
 */
export function diskSpaceReader(
  dataDir: string,
  isDiskFull: () => boolean = () => false,
): () => Promise<DiskSpace> {
  const readFree = freeBytesReader(dataDir);
  let last: DiskSpace = { freeBytes: 0, reserveBytes: 0 };
  let reuseCount = 0;
  return async () => {
    const found = await readFree();
    const freeBytes = isDiskFull() ? 0 : found;
    if (freeBytes === undefined) {
      throw new ConclaveError('STORAGE', `cannot determine the free disk space of ${dataDir}`);
    }
    const isAmple = last.freeBytes > 2 * last.reserveBytes;
    const isUnchanged = Math.abs(freeBytes - last.freeBytes) < REUSE.bytes;
    if (isAmple && isUnchanged && ++reuseCount < REUSE.count) return last;
    reuseCount = 0;
    last = { freeBytes, reserveBytes: await reserveOf(dataDir) };
    return last;
  };
}

async function reserveOf(dataDir: string): Promise<number> {
  if (!(await list(dataDir, { recursive: false })).includes(ACTORS)) return RESERVE_BYTES_MIN;
  // Scan only the actors' folder. The volume may have other folders that are unreadable.
  const actors = join(dataDir, ACTORS);
  const names = await list(actors, { recursive: true });
  // Temporary files need no reserve: they have their space already, or will be deleted.
  const lasting = names.filter((name) => !name.endsWith('.tmp'));
  const sizes = await Promise.all(lasting.map((name) => fileBytes(join(actors, name))));
  const usedBytes = sizes.reduce((sum, size) => sum + size, 0);
  return Math.max(RESERVE_BYTES_MIN, usedBytes);
}

function list(path: string, options: { readonly recursive: boolean }): Promise<string[]> {
  return ioThreads.hedgedRead(['readdir', path, options]);
}

/** The size of a file. Returns 0 for a directory, or a file that has just been deleted. */
async function fileBytes(path: string): Promise<number> {
  const read = ioThreads.hedgedRead<Pick<Stats, 'mode' | 'size'>>(['stat', path]);
  const { mode = 0, size = 0 } = (await read.catch(() => undefined)) ?? {};
  return (mode & constants.S_IFMT) === constants.S_IFREG ? size : 0;
}
