/** Permissions for files and directories that hold users' data: only the owner has access. */
import { chmodSync, lchownSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { HAS_FILE_MODES } from '../../platform/system.js';

export const PRIVATE_FILE = 0o600;
export const PRIVATE_DIRECTORY = 0o700;

/** Removes other users' access to an existing directory, if this user may change its mode. */
export function makePrivate(directory: string): void {
  restrict(directory, () => 0);
}

/**
 * Removes all access to a directory from users who have no write permission for it. If the umask
 * has made the directory group-writable, the group keeps its access, because its members may need
 * to work there.
 */
export function closeToReaders(directory: string): void {
  restrict(directory, (mode) => (mode & 0o020 ? 0o070 : 0) | (mode & 0o002 ? 0o007 : 0));
}

/** `kept` returns the permission bits of group and others that may stay. */
function restrict(directory: string, kept: (mode: number) => number): void {
  if (!HAS_FILE_MODES) return;
  try {
    const { mode } = statSync(directory);
    chmodSync(directory, mode & (0o7700 | kept(mode)));
  } catch {
    // The directory belongs to another user (a mounted volume), or the file system has no modes.
  }
}

/**
 * Gives entries of a directory to the directory's owner, if this process runs as root. A server
 * that runs as that owner could not read them otherwise.
 */
export function giveToOwner(directory: string, names: readonly string[]): void {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = statSync(directory);
  if (uid === 0) return;
  for (const name of names) {
    try {
      lchownSync(join(directory, name), uid, gid);
    } catch {
      // The file system has no owners. If that matters, the server's error names the remedy.
    }
  }
}
