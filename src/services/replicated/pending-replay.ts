/** Finds out whether the replicas of a stopped state machine would replay operations. */
import { existsSync } from 'node:fs';
import type { StateMachine } from '../../../actors/rsm/state-machine.js';
import { actorPath } from '../../runtime/storage/directory/data-directory.js';
import { USER_CONTENT } from '../../store/backup/backup-file.js';
import { StoppedReplica } from '../../store/replicas/stopped-replica.js';
import { readStoredLayout } from '../../store/stored-layout.js';
import { hasCodeTag } from './code-name.js';

const NO_BYTES = new Uint8Array(0);

interface ReplayQuestion {
  /** The last run closed with a snapshot. That decides if the files cannot be read. */
  readonly wasSnapshotted: boolean;
  /** In a cluster, the operations with this tag do not count. */
  readonly ownTag: Uint8Array | undefined;
}

/** Changes no file, and runs no code of the user. The caller must hold the directory's lock. */
export function wouldReplay(dataDir: string, { wasSnapshotted, ownTag }: ReplayQuestion): boolean {
  let hasOperation = false;
  let isIncomplete = false;
  try {
    const { groups, hadCode, machineOf } = readStoredLayout(dataDir, () => USER_CONTENT);
    const detector: StateMachine = {
      apply: (command) => {
        hasOperation ||= !(hadCode && ownTag !== undefined && hasCodeTag(command, ownTag));
        return NO_BYTES;
      },
      read: () => NO_BYTES,
      snapshot: () => NO_BYTES,
      restore: () => {},
      beginRestore: () => ({ take: () => {}, end: () => {} }),
    };
    for (const { gid, nodes } of groups) {
      const paths = nodes.map((node) => actorPath(dataDir, node)).filter((it) => existsSync(it));
      const logs = paths.map((path) => {
        const replica = new StoppedReplica(path);
        try {
          replica.replay(machineOf(gid, () => detector));
          isIncomplete ||= replica.corruptAt !== undefined || replica.corruptJournals.length > 0;
          return replica.state.log;
        } finally {
          replica.close();
        }
      });
      // A lagging replica may get entries from the leader that the leader's snapshot covers.
      const snapshotIndex = Math.max(...logs.map(({ snapshot }) => snapshot.index));
      isIncomplete ||= logs.some(({ lastIndex }) => lastIndex < snapshotIndex);
    }
  } catch {
    // The start reports or repairs the file.
    isIncomplete = true;
  }
  return hasOperation || (isIncomplete && !wasSnapshotted);
}
