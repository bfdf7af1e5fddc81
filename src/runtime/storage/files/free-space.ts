/**
 * Reads the free space of a file system. `statfs` counts blocks, but Node exposes only the
 * preferred transfer size (`f_bsize`), not the block size (`f_frsize`). The two are equal on most
 * file systems. Where they may differ (FUSE as in Docker Desktop, network mounts, ZFS), `df` is run
 * once to find the block size.
 *
 * Some mounts report impossible numbers, and none reflect quotas. Callers must cope with an unknown
 * result, and treat a failed write as the final word.
 */
import { execFile } from 'node:child_process';
import { type StatsFs, statfsSync } from 'node:fs';
import { ioThreads } from './io-threads.js';

const FUSE = 0x65735546;
/** The largest block size of a local file system. */
const BLOCK_BYTES_MAX = 64 * 1024;
const DF_TIMEOUT_MS = 5_000;

export type Numbers = Pick<StatsFs, 'type' | 'bsize' | 'blocks' | 'bavail'>;

export interface FreeSpaceSource {
  readonly statfs: (path: string) => Promise<Numbers>;
  /** The size of the whole file system, or undefined if it is unknown. */
  readonly totalBytes: (path: string) => Promise<number | undefined>;
}

/** The real file system. Tests substitute their own source. */
export const SYSTEM: FreeSpaceSource = {
  statfs: (path) => ioThreads.hedgedRead(['statfs', path]),
  totalBytes: runDf,
};

/** The free bytes for the given block size, or undefined if the numbers are impossible. */
function freeBytesIn({ blocks, bavail }: Numbers, blockBytes: number): number | undefined {
  const isPlausible = blocks > 0 && bavail >= 0 && bavail <= blocks && blockBytes > 0;
  const freeBytes = bavail * blockBytes;
  return isPlausible && Number.isSafeInteger(blocks * blockBytes) ? freeBytes : undefined;
}

function isPlain({ type, bsize }: Numbers): boolean {
  return type !== FUSE && bsize <= BLOCK_BYTES_MAX;
}

/** Reads the free bytes synchronously. Returns undefined if unknown, or if it would need `df`. */
export function freeBytesNow(path: string): number | undefined {
  const numbers = statfsSync(path);
  return isPlain(numbers) ? freeBytesIn(numbers, numbers.bsize) : undefined;
}

/** Returns a function that reads the free bytes at `path`, or undefined if they are unknown. */
export function freeBytesReader(
  path: string,
  source: FreeSpaceSource = SYSTEM,
): () => Promise<number | undefined> {
  let blockBytes: number | undefined;
  return async () => {
    const numbers = await source.statfs(path);
    if (isPlain(numbers)) return freeBytesIn(numbers, numbers.bsize);
    // If `df` cannot report the size, store 0 so that it is not run again.
    blockBytes ??= Math.round(((await source.totalBytes(path)) ?? 0) / Math.max(1, numbers.blocks));
    return freeBytesIn(numbers, blockBytes);
  };
}

/** Parses the POSIX format: a header line, then name, size in KiB, used, available and so on. */
function runDf(path: string): Promise<number | undefined> {
  return new Promise((resolve) => {
    execFile('df', ['-P', '-k', path], { timeout: DF_TIMEOUT_MS }, (error, stdout) => {
      const size = /\s(\d+)\s+\d+\s+-?\d+\s+\S+%/.exec(stdout.split('\n')[1] ?? '')?.[1];
      resolve(error === null && size !== undefined ? Number(size) * 1024 : undefined);
    });
  });
}
