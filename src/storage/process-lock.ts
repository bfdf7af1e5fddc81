/**
 * One process at a time. The kernel keeps the lock where a directory can have sockets
 * (`lock-socket.ts`), and on Windows by an open file (`lock-exclusive.ts`). Elsewhere, and beside
 * processes that know neither, a process is told by its id, the time it started and the boot of the
 * machine, so that an id that is in use again is not taken for the process that died.
 *
 * Every holder has a lock file of its own name. Who wants the lock publishes its file first and
 * then looks for others: of two that start at once, at least one sees the other and gives way, so
 * never two hold it (both may give way). A file of a process that is gone is removed at once.
 *
 * Limits without sockets: processes that cannot see each other (other machines, other process
 * namespaces) are not kept apart; without /proc, an id that is in use again counts as the process
 * that died.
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
import { ConclaveError } from '../errors.js';
import { EXCLUSIVE_OPEN } from '../system.js';
import { removeFile, renameFile } from './held-files.js';
import { EXCLUSIVE_NAME, lockExclusively } from './lock-exclusive.js';
import { HeldError, isSocketName, lockBySocket } from './lock-socket.js';

interface Owner {
  readonly pid: number;
  /** In clock ticks since the boot; null where there is no /proc. */
  readonly startTime: string | null;
  /** Null where there is no /proc. */
  readonly bootId: string | null;
  /** It has a socket, too, which tells better whether it lives. */
  readonly hasSocket?: boolean;
}

const LOCK_NAME = /^lock-\d+-[0-9a-f]+$/;
const UNPUBLISHED = /^new-lock-/;

/** Whether a directory's entry belongs to its lock. */
export function isLockName(name: string): boolean {
  const isFile = LOCK_NAME.test(name) || UNPUBLISHED.test(name) || name === EXCLUSIVE_NAME;
  return isFile || isSocketName(name);
}

/**
 * Takes the lock of an existing directory and resolves with what releases it. Rejects with
 * `DATA_LOCKED` if a living process holds it, this one included.
 */
export async function holdDirectory(directory: string): Promise<() => void> {
  if (EXCLUSIVE_OPEN !== undefined) return holdExclusively(directory, EXCLUSIVE_OPEN);
  const about = JSON.stringify({ ...ownerOf(process.pid), host: hostname() });
  const closeSocket = await lockBySocket(directory, about).catch((error: unknown) => {
    throw error instanceof HeldError ? lockedError(directory, holderOf(error)) : error;
  });
  try {
    const withdraw = lockDirectory(directory, closeSocket !== undefined);
    return () => {
      withdraw();
      closeSocket?.();
    };
  } catch (error) {
    closeSocket?.();
    throw error;
  }
}

/** The kernel keeps the lock; the file with the process's id is for who finds it taken. */
function holdExclusively(directory: string, flag: number): () => void {
  const unlock = lockExclusively(directory, flag);
  if (unlock === undefined) throw lockedError(directory, newestHolder(directory));
  try {
    const withdraw = lockDirectory(directory, true);
    return () => {
      withdraw();
      unlock();
    };
  } catch (error) {
    unlock();
    throw error;
  }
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
    : whoIs(owner.pid, owner.pid === process.pid);
}

/**
 * The same at once, by process ids alone. With `hasSocket` this process has the lock among all that
 * have sockets: files of others of them are left from dead ones, or have come with a copy.
 */
export function lockDirectory(directory: string, hasSocket = false): () => void {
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
        throw lockedError(directory, whoIs(owner.pid, owner.pid === process.pid));
      }
      removeFile(join(directory, other));
    }
  } catch (error) {
    release();
    throw error;
  }
  return release;
}

/** A lock file appears whole: whoever reads half of one would take its owner for dead. */
function publish(directory: string, name: string, owner: Owner): void {
  const unpublished = join(directory, `new-${name}`);
  writeFileSync(unpublished, `${JSON.stringify(owner)}\n`);
  renameFile(unpublished, join(directory, name));
}

function lockedError(directory: string, who: string): ConclaveError {
  const message = `${directory} is in use by ${who}, or use another directory`;
  return new ConclaveError('DATA_LOCKED', message);
}

function whoIs(pid: number, isSelf: boolean): string {
  return isSelf ? 'this process; close the system that has it' : `process ${pid}; stop it`;
}

function holderOf(error: HeldError): string {
  const { about } = error;
  if (about === undefined) return `process ${error.pid ?? '?'}, which does not answer; stop it`;
  const { pid, startTime, host } = JSON.parse(about) as Owner & { host: string };
  // Each container counts its processes from 1.
  if (host !== hostname()) return `process ${pid} of the container or machine '${host}'; stop it`;
  return whoIs(pid, pid === process.pid && startTime === ownerOf(pid).startTime);
}

/**
 * Whether a living process wrote that lock file, but into another directory, of which this one is a
 * copy: it has files of actors open there.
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

/** Undefined: no process wrote this, or it has been released in the meantime. */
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
    // EPERM: it lives, and belongs to somebody else.
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** The process that has this id now; its start time is null if there is none, or no /proc. */
function ownerOf(pid: number): Owner {
  return { pid, startTime: startTimeOf(pid), bootId: readText('/proc/sys/kernel/random/boot_id') };
}

function startTimeOf(pid: number): string | null {
  const [state, startTime] = statOf(`/proc/${pid}`);
  if (state === undefined || startTime === undefined) return null;
  // A zombie has let go of all that it held, and only waits for its parent to notice; unless others
  // of its threads go on.
  return isOver(state) && !hasLivingThread(pid) ? null : startTime;
}

function hasLivingThread(pid: number): boolean {
  try {
    const threads = readdirSync(`/proc/${pid}/task`);
    return threads.some((id) => !isOver(statOf(`/proc/${pid}/task/${id}`)[0] ?? 'X'));
  } catch {
    return false;
  }
}

function isOver(state: string): boolean {
  return state === 'Z' || state === 'X';
}

/** The state and the start time of a process or thread. */
function statOf(path: string): readonly [string | undefined, string | undefined] {
  // "pid (name) state …": the name may hold anything, so count from its last parenthesis.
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
