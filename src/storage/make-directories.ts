/** Makes directories, one at a time. */
import { mkdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';

/**
 * Makes a directory and those above it; `made` hears of each that was not there. The `recursive`
 * of Node 20's `mkdir` never ends where no directory can be made, as in /proc.
 */
export function makeDirectories(path: string, made?: (path: string) => void): void {
  if (isDirectory(path)) return;
  // Nothing is above a drive that is not there.
  if (dirname(path) !== path) makeDirectories(dirname(path), made);
  try {
    mkdirSync(path);
  } catch (error) {
    // Somebody else may have been faster.
    if (!isDirectory(path)) throw error;
  }
  made?.(path);
}

function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
