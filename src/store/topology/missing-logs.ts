/**
 * Ends the start of a server whose replica has corrupt or missing files and cannot be rebuilt. A
 * rebuild needs a majority of the group's other replicas. Without one, the start would never end.
 */
import type { GroupId } from '../../../machines/shards/configuration.js';
import { committedVoters, groupOf, groupTitle } from '../../../machines/topology/layout.js';
import { withAdvice } from '../../runtime/storage/directory/replica-check.js';
import { sleep } from '../../runtime/support/timers.js';
import type { Replicas } from '../replicas/replicas.js';
import type { Reconciler } from './reconciler.js';

/** The time that the other servers get to start. */
const WAIT_MS = 10_000;
const REMEDY =
  'If other servers are down, start them first. If they have lost files too, put the files back ' +
  "(never an older copy), restore a backup, or run 'conclave recover' on an intact server";

/**
 * `missing` has the boot error of each such replica, by group. Resolves when `started` is aborted.
 * Rejects with `DATA_CORRUPT` or `DATA_MISSING`, or with `STORAGE` if a file is unreadable.
 */
export async function assertRebuildable(
  { replicas, placement }: { readonly replicas: Replicas; readonly placement: Reconciler },
  missing: ReadonlyMap<GroupId, unknown>,
  started: AbortSignal,
): Promise<void> {
  while (missing.size > 0 && !started.aborted) {
    await sleep(WAIT_MS, { signal: started });
    for (const [gid, cause] of missing) {
      const group = groupOf(placement.current, gid);
      if (group === undefined || started.aborted) continue;
      const voters = committedVoters(group);
      const { answers } = await replicas.survey(voters);
      if (2 * answers.size > voters.length) continue;
      const silent = voters.filter((node) => !answers.has(node)).join(', ');
      const problem = `The replica cannot be rebuilt: ${groupTitle(gid)} has no majority`;
      throw withAdvice(cause, `${problem} without ${silent}. ${REMEDY}`);
    }
  }
}
