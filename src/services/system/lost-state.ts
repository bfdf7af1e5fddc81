/** Refuses to start a system whose persistent actors or families have lost some files. */
import { basename, resolve } from 'node:path';
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address } from '../../../actors/ports.js';
import { isCorruption } from '../../runtime/storage/corruption.js';
import {
  actorLogsIn,
  isDeleted,
  type Loss,
  lossError,
  lossOf,
  recordedLogOf,
} from '../../runtime/storage/directory/actor-log-check.js';
import { ACTORS, actorPath } from '../../runtime/storage/directory/actor-path.js';
import { recoverJournals } from '../../runtime/storage/directory/journal-recovery.js';
import { forgetActorLog } from '../../runtime/storage/disk/actor-log-files.js';
import { ConclaveError, storageError } from '../../runtime/support/errors.js';
import { listOf } from '../../runtime/support/list-of.js';
import { ownerOf } from './addresses.js';

/**
 * Call before any actor starts. `used` has the router's persistent actors. Throws `ACTOR_FAILED`,
 * as an actor does that cannot load its state.
 */
export function checkStoredState(dataDir: string, used: readonly Address[]): void {
  const actors = resolve(dataDir, ACTORS);
  const names = new Map(used.map((name) => [actorPath(resolve(dataDir), name), name]));
  const byOwner = new Map<string, string[]>();
  for (const directory of actorLogsIn(actors)) {
    const name = names.get(directory) ?? basename(directory).replaceAll('%20', ' ');
    getOrAdd(byOwner, ownerOf(name), () => []).push(directory);
  }
  const deleted: string[] = [];
  const losses: Loss[] = [];
  const owners: string[] = [];
  for (const [owner, directories] of byOwner) {
    if (areDeleted(directories)) deleted.push(...directories);
    else {
      const own = directories.filter((it) => names.has(it)).flatMap(lossesIn);
      if (own.length > 0) owners.push(owner);
      losses.push(...own);
    }
  }
  if (losses.length > 0) {
    const cause = lossError(losses);
    const message = `cannot start ${listOf(owners)}: ${cause.message}`;
    throw new ConclaveError('ACTOR_FAILED', message, { cause });
  }
  for (const directory of deleted) forgetActorLog(directory);
  // The journals of a crash were kept if any log was incomplete, even a deleted or unused one.
  recoverJournals(actors, () => false);
}

/** Lets a family start afresh at its restart, if the files of all its partitions were deleted. */
export function forgetIfDeleted(dataDir: string, partitions: readonly Address[]): void {
  const directories = partitions.map((it) => actorPath(dataDir, it));
  if (areDeleted(directories)) for (const directory of directories) forgetActorLog(directory);
}

function areDeleted(directories: readonly string[]): boolean {
  try {
    return directories.map(recordedLogOf).every((log) => log === undefined || isDeleted(log));
  } catch {
    // An unreadable log must keep only its own actor from starting.
    return false;
  }
}

function lossesIn(directory: string): Loss[] {
  try {
    const log = recordedLogOf(directory);
    const loss = log && lossOf(log);
    return loss === undefined ? [] : [loss];
  } catch (error) {
    // The actor reports a corrupt file when it reads its log.
    if (isCorruption(error)) return [];
    const cause = storageError(`${directory} cannot be read`, error);
    throw new ConclaveError('ACTOR_FAILED', cause.message, { cause });
  }
}
