/**
 * Ensures that only one process uses a directory. Where the directory supports sockets, the kernel
 * holds the lock through a socket (`lock-socket.ts`). On Windows it holds the lock through an open
 * file (`lock-exclusive.ts`). Lock files cover all other cases, including processes of older
 * releases.
 *
 * A lock file identifies its process by pid, start time and boot id, so a reused pid is not
 * mistaken for the process that died. Each process writes a lock file with a unique name and then
 * looks for others. If two start at once, at least one sees the other and gives up, so they never
 * both hold the lock (both may give up). The lock file of a dead process is deleted immediately.
 *
 * Lock files alone have two limitations. They do not exclude processes on other machines or in
 * other pid namespaces. And without /proc, a new process that reuses the pid is mistaken for the
 * holder.
 */
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { EXCLUSIVE_OPEN } from '../../platform/system.js';
import { ConclaveError } from '../../support/errors.js';
import { removeFile, renameFile } from '../files/held-files.js';
import { EXCLUSIVE_NAME, lockExclusively } from './lock-exclusive.js';
import { HeldError, isSocketName, lockBySocket } from './lock-socket.js';

interface Owner {
  readonly pid: number;
  /** In clock ticks since boot. Null without /proc. */
  readonly startTime: string | null;
  /** Null without /proc. */
  readonly bootId: string | null;
  /** The process also holds a kernel lock, which shows more reliably whether it is alive. */
  readonly hasSocket?: boolean;
}

const LOCK_NAME = /^lock-\d+-[0-9a-f]+$/;
const UNPUBLISHED = /^new-lock-/;

/** Whether a directory entry is part of the lock. */
export function isLockName(name: string): boolean {
  const isFile = LOCK_NAME.test(name) || UNPUBLISHED.test(name) || name === EXCLUSIVE_NAME;
  return isFile || isSocketName(name);
}

/**
 * Locks an existing directory and resolves with a release function. Rejects with `DATA_LOCKED` if a
 * running process holds the lock, including this one.
 */
export async function holdDirectory(directory: string): Promise<() => void> {
  const unlock = await lockInKernel(directory);
  try {
    // With a kernel lock, the lock file supplies the pid for other processes' error messages.
    const withdraw = lockDirectory(directory, unlock !== undefined);
    return () => {
      for (const release of [withdraw, unlock]) {
        try {
          release?.();
        } catch {
          // The directory has become read-only. The next holder deletes a stale lock.
        }
      }
    };
  } catch (error) {
    unlock?.();
    throw error;
  }
}

/** Returns a release function, or undefined if the directory supports no kernel lock. */
async function lockInKernel(directory: string): Promise<(() => void) | undefined> {
  if (EXCLUSIVE_OPEN !== undefined) {
    const unlock = lockExclusively(directory, EXCLUSIVE_OPEN);
    if (unlock === undefined) throw lockedError(directory, newestHolder(directory));
    return unlock;
  }
  const about = JSON.stringify({ ...ownerOf(process.pid), host: hostname() });
  return lockBySocket(directory, about).catch((error: unknown) => {
    throw error instanceof HeldError ? lockedError(directory, holderOf(error)) : error;
  });
}

function newestHolder(directory: string): string {
  const locks = readdirSync(directory).filter((name) => LOCK_NAME.test(name));
  const times = locks.map((name) => {
    const path = join(directory, name);
    return { path, ms: statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0 };
  });
  const [newest] = times.sort((a, b) => b.ms - a.ms);
  const owner = newest && readOwner(newest.path);
  return owner === undefined
    ? 'another process; stop it'
    : describeHolder(owner.pid, owner.pid === process.pid);
}

/**
 * Locks a directory synchronously, with lock files only. `hasSocket` says that this process holds
 * the kernel lock. Any other lock file with `hasSocket` must then be from a dead process, or have
 * been copied with the directory.
 */
function lockDirectory(directory: string, hasSocket = false): () => void {
  const name = `lock-${process.pid}-${randomBytes(8).toString('hex')}`;
  const path = join(directory, name);
  publish(directory, name, { ...ownerOf(process.pid), hasSocket });
  const release = () => removeFile(path);
  try {
    for (const other of readdirSync(directory)) {
      if (!LOCK_NAME.test(other) || other === name) continue;
      const owner = readOwner(join(directory, other));
      const isStale = owner === undefined || (hasSocket && owner.hasSocket === true);
      if (!isStale && isAlive(owner) && !isOfCopy(directory, other, owner.pid)) {
        throw lockedError(directory, describeHolder(owner.pid, owner.pid === process.pid));
      }
      removeFile(join(directory, other));
    }
  } catch (error) {
    release();
    throw error;
  }
  return release;
}

/** Writes the lock file atomically, because a reader would treat a partial file as stale. */
function publish(directory: string, name: string, owner: Owner): void {
  const unpublished = join(directory, `new-${name}`);
  writeFileSync(unpublished, `${JSON.stringify(owner)}\n`);
  renameFile(unpublished, join(directory, name));
}

function lockedError(directory: string, who: string): ConclaveError {
  return new ConclaveError('DATA_LOCKED', `${directory} is in use by ${who}`);
}

function describeHolder(pid: number, isSelf: boolean): string {
  return isSelf ? 'this process; close the system that has it' : `process ${pid}; stop it`;
}

function holderOf(error: HeldError): string {
  const { about } = error;
  if (about === undefined) return `process ${error.pid ?? '?'}, which does not answer; stop it`;
  const { pid, startTime, host } = JSON.parse(about) as Owner & { host: string };
  // Containers have separate pid namespaces, so the pid alone would mislead.
  if (host !== hostname()) return `process ${pid} of the container or machine '${host}'; stop it`;
  return describeHolder(pid, pid === process.pid && startTime === ownerOf(pid).startTime);
}

/**
 * Whether this lock file was copied from another directory that a live process has locked. The
 * evidence is that the process has actor files open in the other directory.
 */
function isOfCopy(directory: string, lock: string, pid: number): boolean {
  const inode = (path: string): number | undefined => {
    return statSync(join(path, lock), { throwIfNoEntry: false })?.ino;
  };
  try {
    return readdirSync(`/proc/${pid}/fd`).some((fd) => {
      const [home, rest] = readlinkOf(`/proc/${pid}/fd/${fd}`).split('/actors/');
      if (home === undefined || rest === undefined || !existsSync(join(home, lock))) return false;
      return inode(home) !== inode(directory);
    });
  } catch {
    return false;
  }
}

function readlinkOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return '';
  }
}

/** Returns undefined if the file is invalid or has been deleted in the meantime. */
function readOwner(path: string): Owner | undefined {
  try {
    const owner = JSON.parse(readFileSync(path, 'utf8')) as Partial<Owner> | null;
    const { pid, startTime, bootId, hasSocket } = owner ?? {};
    if (!Number.isSafeInteger(pid) || (pid as number) <= 0) return undefined;
    return {
      pid: pid as number,
      startTime: startTime ?? null,
      bootId: bootId ?? null,
      hasSocket: hasSocket === true,
    };
  } catch {
    return undefined;
  }
}

function isAlive(owner: Owner): boolean {
  const now = ownerOf(owner.pid);
  if (owner.bootId !== null && now.bootId !== null) {
    return owner.bootId === now.bootId && owner.startTime === now.startTime;
  }
  try {
    process.kill(owner.pid, 0);
    return true;
  } catch (error) {
    // `EPERM` means that the process exists but belongs to another user.
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/**
 * Describes the process with this pid. The start time is null if the process does not exist or
 * /proc is unavailable.
 */
function ownerOf(pid: number): Owner {
  return { pid, startTime: startTimeOf(pid), bootId: readText('/proc/sys/kernel/random/boot_id') };
}

function startTimeOf(pid: number): string | null {
  const [state, startTime] = statOf(`/proc/${pid}`);
  if (state === undefined || startTime === undefined) return null;
  // A zombie has released everything and counts as dead, unless some of its threads still run.
  return isDead(state) && !hasLivingThread(pid) ? null : startTime;
}

function hasLivingThread(pid: number): boolean {
  try {
    const threads = readdirSync(`/proc/${pid}/task`);
    return threads.some((id) => !isDead(statOf(`/proc/${pid}/task/${id}`)[0] ?? 'X'));
  } catch {
    return false;
  }
}

function isDead(state: string): boolean {
  return state === 'Z' || state === 'X';
}

/** The state and the start time of a process or thread. */
function statOf(path: string): readonly [string | undefined, string | undefined] {
  // The format is "pid (name) state …". The name may contain anything, so count fields from the
  // last parenthesis.
  const fields = readText(`${path}/stat`)
    ?.replace(/^.*\)\s*/s, '')
    .split(/\s+/);
  return [fields?.[0], fields?.[19]];
}

function readText(path: string): string | null {
  try {
    return readFileSync(path, 'utf8').trim();
  } catch {
    return null;
  }
}
