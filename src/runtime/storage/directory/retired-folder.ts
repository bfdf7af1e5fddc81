/** The paths in the folder `retired` of a data directory, and the move into that folder. */
import { dirname, join } from 'node:path';
import { syncDirectory } from '../files/atomic-file.js';
import { renameDirectory } from '../files/held-files.js';
import { makeDirectories } from '../files/make-directories.js';

export const RETIRED = 'retired';

export function retiredPath(dataDir: string, entry: string, nowMs: number): string {
  return join(dataDir, RETIRED, `${entry}.${nowMs}`);
}

/** The store never deletes such a path. */
export function corruptPath(dataDir: string, entry: string, nowMs: number): string {
  return `${retiredPath(dataDir, entry, nowMs)}.corrupt`;
}

export function moveTo(directory: string, target: string): void {
  makeDirectories(dirname(target));
  renameDirectory(directory, target);
  syncDirectory(dirname(directory));
}
