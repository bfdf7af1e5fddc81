/** Refuses to start a system whose persistent actors or families have lost some files. */
import { resolve } from 'node:path';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import {
  areDeleted,
  type Loss,
  lossError,
  lossOf,
} from '../../../runtime/storage/directory/actor-log-check.js';
import { ACTORS, actorPath } from '../../../runtime/storage/directory/actor-path.js';
import { recoverJournals } from '../../../runtime/storage/directory/journal-recovery.js';
import { forgetActorLog } from '../../../runtime/storage/disk/actor-log-files.js';
import { ConclaveError, storageError } from '../../../runtime/support/errors.js';
import { listOf } from '../../../runtime/support/list-of.js';
import { ownerOf } from '../messaging/addresses.js';

/**
 * Call before any actor starts. `used` has the persistent actors and partitions of the module.
 * Throws `ACTOR_FAILED`, the same code as for an actor that cannot load its state.
 */
export function checkStoredState(dataDir: string, used: readonly Address[]): void {
  const byOwner = new Map<string, string[]>();
  for (const name of used) {
    getOrAdd(byOwner, ownerOf(name), () => []).push(actorPath(resolve(dataDir), name));
  }
  const deleted: string[] = [];
  const losses = new Map<string, Loss[]>();
  for (const [owner, directories] of byOwner) {
    try {
      if (areDeleted(directories)) deleted.push(...directories);
      else {
        const own = directories.flatMap((it) => lossOf(it) ?? []);
        if (own.length > 0) losses.set(owner, own);
      }
    } catch (error) {
      throw refusal([owner], storageError('the stored state cannot be read', error));
    }
  }
  if (losses.size > 0) throw refusal([...losses.keys()], lossError([...losses.values()].flat()));
  for (const directory of deleted) forgetActorLog(directory);
  // Opening the directory has kept the journals of a crash if a log was incomplete, even a deleted
  // or unused one. They must go before the actors write, or a later replay could undo a write.
  recoverJournals(resolve(dataDir, ACTORS), () => false);
}

/** Lets a family start afresh at its restart, if the files of all its partitions were deleted. */
export function forgetIfDeleted(dataDir: string, partitions: readonly Address[]): void {
  const directories = partitions.map((it) => actorPath(dataDir, it));
  try {
    if (areDeleted(directories)) for (const directory of directories) forgetActorLog(directory);
  } catch {
    // The partition reports an unreadable file when it starts.
  }
}

function refusal(owners: readonly string[], cause: Error): ConclaveError {
  const message = `cannot start ${listOf(owners)}: ${cause.message}`;
  return new ConclaveError('ACTOR_FAILED', message, { cause });
}
