/** The first snapshot of a group in a restored store. The simulator restores with it too. */

import { CLUSTER_VERSION_2 } from '../../../actors/cluster-version.js';
import type { Watermarks } from '../../../actors/rsm/backup-protocol.js';
import { snapshotHeadAt } from '../../../actors/rsm/replicated.js';
import { writeGroupSnapshot } from '../../../actors/shards/group-snapshot.js';
import { emptyConfiguration, type GroupId } from '../../../machines/shards/configuration.js';
import { rebalance } from '../../../machines/shards/rebalance.js';
import { ABSENT } from '../../../machines/shards/shard.js';

/**
 * A group starts in configuration 0, and already serves the shards that the controller will assign
 * to it in configuration 1.
 */
export function* restoredGroup(
  header: Omit<Watermarks, 'versionFloor'> & { readonly shards: number },
  { clusterVersion = CLUSTER_VERSION_2 }: { readonly clusterVersion?: number | undefined },
  groups: readonly { readonly gid?: GroupId; readonly founders: readonly string[] }[],
  gid: GroupId,
  shardOf: (shard: number) => Iterable<Uint8Array>,
): Generator<Uint8Array> {
  const empty = emptyConfiguration(header.shards);
  const specs = groups.map((it) => ({ gid: it.gid ?? 1, servers: it.founders, weight: 1 }));
  const slots = rebalance(empty.owners, specs).map((owner, shard) => {
    if (owner !== gid) return { state: ABSENT, staged: [], content: undefined };
    const state = { ...ABSENT, value: 'serving' } as const;
    return { state, staged: [], content: { snapshot: () => shardOf(shard) } };
  });
  yield snapshotHeadAt(header.unixMicros, header.lagMicros);
  const hasSeparateClocks = clusterVersion > CLUSTER_VERSION_2;
  yield* writeGroupSnapshot({ configuration: empty, before: empty, hasSeparateClocks }, slots);
}
