/**
 * Finds the memory limit that Linux control groups (v1 and v2) impose on this process.
 * `process.constrainedMemory()` reads only the process's own cgroup, but systemd slices, Slurm jobs
 * and ECS tasks set the limit on a parent.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

type Version = 1 | 2;

interface Mount {
  readonly version: Version;
  /** The cgroup that is visible at `directory`. Inside a container it may not be `/`. */
  readonly cgroup: string;
  readonly directory: string;
}

/** The standard mount points, which are checked in addition to those in `mountinfo`. */
const STANDARD_MOUNTS: readonly Mount[] = [
  { version: 2, cgroup: '/', directory: '/sys/fs/cgroup' },
  { version: 1, cgroup: '/', directory: '/sys/fs/cgroup/memory' },
];

/**
 * Returns the smallest memory limit, in bytes, of this process's cgroup and its ancestors, or
 * infinity if there is none. `root` is the directory that contains `proc` and `sys`.
 */
export function cgroupMemoryLimit(root = '/'): number {
  const mounts = [...STANDARD_MOUNTS, ...listMounts(root)];
  const limits: number[] = [];
  for (const line of read(join(root, 'proc/self/cgroup')).split('\n')) {
    const [, controllers, cgroup] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
    if (controllers === undefined || cgroup === undefined) continue;
    if (controllers !== '' && !controllers.split(',').includes('memory')) continue;
    const version = controllers === '' ? 2 : 1;
    for (const mount of mounts.filter((it) => it.version === version)) {
      for (const directory of ancestry(cgroup, mount)) {
        limits.push(...limitsIn(join(root, directory), version));
      }
    }
  }
  // `max` and missing files parse as NaN and 0. Version 1 writes "no limit" as almost 2^63.
  return Math.min(...limits.filter((bytes) => bytes > 0 && Number.isSafeInteger(bytes)));
}

function listMounts(root: string): Mount[] {
  const pattern = /^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S+ (\S+)$/gm;
  const lines = [...read(join(root, 'proc/self/mountinfo')).matchAll(pattern)];
  return lines.flatMap(([, cgroup = '', directory = '', type, options = '']): Mount[] => {
    if (type === 'cgroup2') return [{ version: 2, cgroup, directory }];
    return options.split(',').includes('memory') ? [{ version: 1, cgroup, directory }] : [];
  });
}

/** Lists the directories of `cgroup` and of those ancestors that the mount shows. */
function ancestry(cgroup: string, mount: Mount): string[] {
  const names = cgroup.split('/').filter(Boolean);
  const top = mount.cgroup.split('/').filter(Boolean);
  // A path with `..` belongs to a process outside of the cgroup namespace that the mount shows.
  if (names.includes('..') || top.some((name, depth) => names[depth] !== name)) return [];
  const below = names.slice(top.length);
  return Array.from({ length: below.length + 1 }, (_, depth) => {
    return join(mount.directory, ...below.slice(0, depth));
  });
}

function limitsIn(directory: string, version: Version): number[] {
  const text = (name: string): string => read(join(directory, name));
  if (version === 2) return [Number(text('memory.max')), Number(text('memory.high'))];
  // The hierarchical limit also covers ancestors that a container cannot see.
  const inherited = /^hierarchical_memory_limit (\d+)$/m.exec(text('memory.stat'))?.[1];
  return [Number(text('memory.limit_in_bytes')), Number(inherited)];
}

/** Returns an empty string for a file that is missing or unreadable. */
function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
