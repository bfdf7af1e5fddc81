/** Refuses to start a system that has lost stored state, or would not load all of it. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Address } from '../../../../actors/ports.js';
import {
  lossError,
  lossOf,
  removalOf,
} from '../../../runtime/storage/directory/actor-log-check.js';
import { ACTORS, actorPath } from '../../../runtime/storage/directory/actor-path.js';
import { recoverJournals } from '../../../runtime/storage/directory/journal-recovery.js';
import { ACTOR_SUFFIX } from '../../../runtime/storage/disk/actor-log-files.js';
import { identityPath } from '../../../runtime/storage/disk/log-identity-file.js';
import { ConclaveError, storageError } from '../../../runtime/support/errors.js';
import { listOf } from '../../../runtime/support/list-of.js';
import { UNCLAIMED } from '../deploys/migration.js';
import { ownerOf } from '../messaging/addresses.js';
import { unclaimedLogs } from '../storage/unused-state.js';

/**
 * Call before any actor starts, with an absolute path. `used` has the persistent actors and
 * partitions of the module. Returns the actors and families whose state is skipped. Throws
 * `ACTOR_FAILED`, the same code as for an actor that cannot load its state.
 */
export function checkStoredState(
  dataDir: string,
  used: readonly Address[],
  { skipIncompatible }: { readonly skipIncompatible?: boolean },
): string[] {
  assertComplete(dataDir, used);
  const unclaimed = unclaimedLogs(dataDir, used);
  const owners = [...new Set(unclaimed.values())].sort();
  if (owners.length > 0 && skipIncompatible !== true) {
    const folders = [...unclaimed.keys()].map((it) => join(dataDir, ACTORS, it));
    const paths = folders.flatMap((it) => [it, identityPath(it + ACTOR_SUFFIX)]);
    const message =
      `${UNCLAIMED.problem}. Nothing was changed. ${UNCLAIMED.remedy}. To start without the ` +
      'state and keep it, pass skipIncompatible: true to startSystem. To retire the state, ' +
      removalOf(paths.filter(existsSync));
    const problem = `cannot load the stored state of ${listOf(owners)}`;
    throw refusal(problem, new ConclaveError('INCOMPATIBLE', message));
  }
  // Opening the directory has kept the journals of a crash if a log was incomplete, even a deleted
  // or unused one. They must go before the actors write, or a later replay could undo a write.
  recoverJournals(join(dataDir, ACTORS), () => false);
  return owners;
}

function assertComplete(dataDir: string, used: readonly Address[]): void {
  const owners = new Set<string>();
  const losses = used.flatMap((name) => {
    try {
      const loss = lossOf(actorPath(dataDir, name));
      if (loss !== undefined) owners.add(ownerOf(name));
      return loss ?? [];
    } catch (error) {
      const cause = storageError('the stored state cannot be read', error);
      throw refusal(`cannot start '${ownerOf(name)}'`, cause);
    }
  });
  if (losses.length > 0) throw refusal(`cannot start ${listOf([...owners])}`, lossError(losses));
}

export function refusal(problem: string, cause: Error): ConclaveError {
  return new ConclaveError('ACTOR_FAILED', `${problem}: ${cause.message}`, { cause });
}
