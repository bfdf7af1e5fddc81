/** The paths in the folder `retired` of a data directory, and the move into that folder. */

import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { codeOf } from '../../support/errors.js';
import { syncDirectory } from './atomic-file.js';
import { renameDirectory } from './held-files.js';
import { makeSubdirectory } from './make-directories.js';

export const RETIRED = 'retired';

export function retiredPath(dataDir: string, entry: string, nowMs: number): string {
  return join(dataDir, RETIRED, `${entry}.${nowMs}`);
}

/** Returns an unused path, even if the clock repeats a time. The store never deletes it. */
export function corruptPath(dataDir: string, entry: string, nowMs: number): string {
  const path = `${retiredPath(dataDir, entry, nowMs)}.corrupt`;
  return existsSync(path) ? corruptPath(dataDir, entry, nowMs + 1) : path;
}

/**
 * Moves a replica's or a journal's directory to its `corruptPath`, if it exists. A directory on
 * another file system is only renamed. Returns a sentence for the log that says where it is.
 */
export function keepCorruptDirectory(dataDir: string, directory: string, nowMs: number): string {
  if (!existsSync(directory)) return 'Its old directory was gone.';
  let kept = corruptPath(dataDir, basename(directory), nowMs);
  try {
    moveTo(directory, kept);
  } catch (error) {
    if (codeOf(error) !== 'EXDEV') throw error;
    kept = join(dirname(directory), basename(kept));
    moveTo(directory, kept);
  }
  return `The old files stay in ${kept} until you delete them.`;
}

export function moveTo(directory: string, target: string): void {
  makeSubdirectory(dirname(target));
  renameDirectory(directory, target);
  syncDirectory(dirname(directory));
}
