/**
 * The folder `retired` of a data directory. The files of an actor that will never run again are
 * moved there first and deleted later, so that a mistake can still be recovered from by hand.
 */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Address } from '../../../../actors/ports.js';
import { unlessUnreadable } from '../corruption.js';
import { forgetLogIdentity } from '../disk/disk-log-identity.js';
import { writeFileAtomic } from '../files/atomic-file.js';
import { PRIVATE_FILE } from '../files/file-modes.js';
import { removeTree } from '../files/held-files.js';
import { makeDirectories } from '../files/make-directories.js';
import {
  corruptPath,
  keepCorruptDirectory,
  moveTo,
  RETIRED,
  retiredPath,
} from '../files/retired-folder.js';
import { readWithRetry } from '../files/retried-reads.js';
import { actorPath, directoryNameOf } from './actor-path.js';

/** The actor's directory name, followed by the Unix time in milliseconds of the move. */
const ENTRY = /^(.+)\.(\d+)$/;

/** Does nothing if the actor has no files. The actor must not be running. */
export function retireActorDirectory(dataDir: string, name: Address, nowMs: number): void {
  const path = actorPath(dataDir, name);
  if (existsSync(path)) moveTo(path, retiredPath(dataDir, directoryNameOf(name), nowMs));
  forgetLogIdentity(path);
}

/**
 * Retires a replica with corrupt or missing files. `deleteRetired` leaves its remaining files to
 * the operator. Returns a sentence for the log that says where they are.
 */
export function retireCorruptReplica(dataDir: string, name: Address, nowMs: number): string {
  const path = actorPath(dataDir, name);
  const notice = keepCorruptDirectory(dataDir, path, nowMs);
  forgetLogIdentity(path);
  return notice;
}

/** Copies a small file that is about to be rebuilt. Returns the copy's path, if there is one. */
export function keepCorruptFile(dataDir: string, name: string, nowMs: number): string | undefined {
  const path = join(dataDir, name);
  if (!existsSync(path)) return undefined;
  const bytes = unlessUnreadable(() => readWithRetry(path, () => readFileSync(path)), undefined);
  if (bytes === undefined) return undefined;
  const kept = corruptPath(dataDir, basename(name), nowMs);
  makeDirectories(dirname(kept));
  writeFileAtomic(kept, [bytes], PRIVATE_FILE);
  return kept;
}

/** Deletes the files that were moved aside up to that time, except those of the `kept` actors. */
export function deleteRetired(
  dataDir: string,
  upToMs: number,
  kept: readonly Address[] = [],
): void {
  const folder = join(dataDir, RETIRED);
  if (!existsSync(folder)) return;
  const keptNames = kept.map(directoryNameOf);
  for (const entry of readdirSync(folder)) {
    const [, name = '', movedMs] = ENTRY.exec(entry) ?? [];
    if (Number(movedMs) <= upToMs && !keptNames.includes(name)) removeTree(join(folder, entry));
  }
}
