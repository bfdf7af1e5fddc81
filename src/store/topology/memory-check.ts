/**
 * Checks that the replicas have enough memory for an admin command. A group that receives more
 * shards than fit in its heaps would lose all of its replicas, and with them its existing shards.
 */
import type { GroupId, Shard, ShardConfiguration } from '../../../machines/shards/configuration.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { type ReplicaMemory, replicaHeapMax } from '../replicas/memory-space.js';
import { DELETE_KEYS, type MemorySpace } from '../replicas/shortage.js';

/** The commands that increase the data that replicas hold. */
export type ChangeOfHolders =
  | { readonly verb: 'leave'; readonly gids: readonly GroupId[] }
  | { readonly verb: 'move'; readonly shards: readonly Shard[]; readonly gid: GroupId }
  | { readonly verb: 'add-replica'; readonly gid: GroupId };

export interface ChangeInMemory {
  readonly request: ChangeOfHolders;
  readonly configuration: Pick<ShardConfiguration, 'owners' | 'groups'>;
  /** The memory use of the group's most up-to-date replica; undefined if it is not known yet. */
  readonly memoryOf: (gid: GroupId) => ReplicaMemory | undefined;
  readonly space: MemorySpace | undefined;
  /** See `CapacityMonitorOptions.remedy`. */
  readonly remedy?: string | undefined;
}

/** Throws `MEMORY_FULL`. */
export function assertMemoryFor(change: ChangeInMemory): void {
  const { request } = change;
  if (request.verb === 'add-replica') assertMemoryForCopy(request.gid, change);
  else if (request.verb === 'move') {
    assertFits(change, request.gid, heapOf(change, request.shards, request.gid));
  } else {
    const { owners, groups } = change.configuration;
    const staying = groups.filter(({ gid }) => !request.gids.includes(gid));
    const leaving = owners.flatMap((gid, shard) => (request.gids.includes(gid) ? [shard] : []));
    const share = heapOf(change, leaving) / staying.length;
    for (const { gid } of staying) assertFits(change, gid, share);
  }
}

/** Estimates the heap bytes of these shards' keys, excluding the shards that `gid` already owns. */
function heapOf(change: ChangeInMemory, shards: readonly Shard[], gid?: GroupId): number {
  const { configuration, memoryOf } = change;
  const { owners } = configuration;
  let sum = 0;
  for (const shard of new Set(shards)) {
    const owner = owners[shard];
    if (owner === undefined || owner === gid) continue;
    const count = owners.filter((it) => it === owner).length;
    sum += (memoryOf(owner)?.keyBytes ?? 0) / count;
  }
  return sum;
}

function assertFits({ memoryOf }: ChangeInMemory, gid: GroupId, addedBytes: number): void {
  const memory = memoryOf(gid);
  if (memory === undefined || addedBytes === 0) return;
  if (memory.heapBytes + addedBytes < replicaHeapMax(memory)) return;
  const mebibytes = Math.ceil(addedBytes / 2 ** 20);
  throw full(
    `the replicas of group ${gid} do not have enough memory for ${mebibytes} MiB more of keys`,
  );
}

function assertMemoryForCopy(gid: GroupId, { memoryOf, space, remedy }: ChangeInMemory): void {
  const copyBytes = memoryOf(gid)?.dataBytes ?? 0;
  if (space === undefined || space.usedBytes + copyBytes < space.maxBytes) return;
  throw full(`there is not enough memory for another replica of group ${gid}`, remedy);
}

function full(message: string, remedy = DELETE_KEYS): ConclaveError {
  return new ConclaveError('MEMORY_FULL', `${message}: ${remedy}, or allow more memory`);
}
