/** Creates nested directories, one level at a time. */
import { mkdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';

/**
 * Creates a directory and its missing parents, and calls `made` for each one created. `mode`
 * applies to the directory itself, not to its parents. `mkdir` with `recursive` would apply it to
 * the parents too, and reports only the first directory that it creates.
 */
export function makeDirectories(path: string, made?: (path: string) => void, mode = 0o777): void {
  if (isDirectory(path)) return;
  // The root of a missing drive has no parent to create.
  if (dirname(path) !== path) makeDirectories(dirname(path), made);
  makeSubdirectory(path, made, mode);
}

/**
 * Like `makeDirectories`, but the parent must exist. A running store uses this function, so that it
 * never recreates a data directory that was deleted.
 */
export function makeSubdirectory(path: string, made?: (path: string) => void, mode = 0o777): void {
  if (isDirectory(path)) return;
  try {
    mkdirSync(path, mode);
  } catch (error) {
    // Another thread or process may have created it in the meantime.
    if (!isDirectory(path)) throw error;
  }
  made?.(path);
}

function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
