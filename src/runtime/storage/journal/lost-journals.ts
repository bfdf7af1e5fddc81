/**
 * The corrupt or missing journals that `recoverJournals` found on this thread. Later checks of a
 * replica use this result and do not read its journal. A journal that another thread is writing
 * could look corrupt, and a journal that was put back has not been replayed.
 */
import { basename, dirname, resolve } from 'node:path';
import type { ConclaveError } from '../../support/errors.js';

export interface LostJournal {
  readonly error: ConclaveError;
  /** The directory names of the affected replicas. If undefined, all replicas are affected. */
  readonly members: readonly string[] | undefined;
}

/** The key is the absolute path of a data directory's folder `actors`. */
const lostJournals = new Map<string, readonly LostJournal[]>();

export function setLostJournals(actors: string, lost: readonly LostJournal[]): void {
  if (lost.length === 0) lostJournals.delete(resolve(actors));
  else lostJournals.set(resolve(actors), lost);
}

/** Returns an error if the replica in this directory has used a journal that is lost. */
export function lostJournalError(directory: string): ConclaveError | undefined {
  const lost = lostJournals.get(resolve(dirname(directory)));
  return lost?.find(({ members }) => members?.includes(basename(directory)) ?? true)?.error;
}
