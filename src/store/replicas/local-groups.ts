/**
 * Prepares the files of the groups that have all their replicas in this data directory. A group
 * that spans servers always runs with fsync, and the `Reconciler` replaces its corrupt replicas.
 */
import { agreeAfterPowerFailure } from './power-failure-recovery.js';
import { type LocalGroup, type RebuildOptions, rebuildReplicas } from './rebuild-replicas.js';

/** See `ReplicaLayout`. */
interface Groups {
  readonly raftGroups: readonly LocalGroup[];
  readonly voters: readonly (readonly string[])[];
  readonly isHere: (node: string) => boolean;
}

/** Returns the replicas whose files are now verified. Throws the errors of `rebuildReplicas`. */
export function repairLocalGroups(layout: Groups, options: RebuildOptions): Set<string> {
  const isLocal = (nodes: readonly string[]): boolean => nodes.every(layout.isHere);
  const groups = layout.raftGroups.filter(({ nodes }) => isLocal(nodes));
  // The rebuild comes first, because the repair makes a corrupt log look intact.
  const failed = rebuildReplicas(groups, options);
  const checked = groups.flatMap(({ nodes }) => nodes).filter((it) => !failed.includes(it));
  const usable = layout.voters
    .filter(isLocal)
    .map((it) => it.filter((node) => checked.includes(node)));
  for (const nodes of usable) {
    agreeAfterPowerFailure({ ...options, nodes, fsync: options.fsync === 'always' });
  }
  return new Set(usable.flat());
}
