/** The conditions under which writes that add data are refused. */

import type { ScarceResource, Shortage } from '../../../actors/rsm/shortage.js';
import { ConclaveError } from '../../runtime/support/errors.js';

const SEVERE = { memoryShare: 1.25, reserveShare: 0.5 } as const;

/** How the user of a store frees space. The messages at the limits include it. */
export const DELETE_KEYS = 'delete keys';

export interface DiskSpace {
  readonly freeBytes: number;
  /** With less free space than this, the next snapshots may not fit. */
  readonly reserveBytes: number;
}

export interface MemorySpace {
  /** The total size of the data in all replicas. */
  readonly usedBytes: number;
  /** Writes that add data are refused when `usedBytes` reaches this limit. */
  readonly maxBytes: number;
  /** The number of replicas that store a key, and the mean size of one copy of a key. */
  readonly copies: number;
  readonly meanBytes: number;
  /** The live size of the fullest heap, and the size at which writes that add data are refused. */
  readonly heapBytes: number;
  readonly heapMaxBytes: number;
}

/** Another server whose disk is nearly full. */
export interface FullDisk {
  readonly server: string;
  /** See `Shortage.isSevere`. */
  readonly isSevere: boolean;
}

/** For each shard, the fullest other server that stores it, if any. Empty if no server is full. */
export type FullDisks = readonly (FullDisk | undefined)[];

/** Throws while a write that adds data is refused. `shardOf` computes the write's shard. */
export type CapacityCheck = (shardOf?: (shards: number) => number) => void;

/** Whether the disk is nearly full. Returns false if the free space is unknown. */
export function isShort(space: DiskSpace | undefined): boolean {
  return space !== undefined && space.freeBytes < space.reserveBytes;
}

/**
 * Whether memory is nearly full. Returns false if its use is unknown. `comingBytes` is the size of
 * writes in flight, which each replica of a group will store.
 */
export function isMemoryShort(space: MemorySpace | undefined, comingBytes = 0): boolean {
  if (space === undefined) return false;
  const { usedBytes, maxBytes, copies, heapBytes, heapMaxBytes } = space;
  return usedBytes + copies * comingBytes >= maxBytes || heapBytes >= heapMaxBytes;
}

/** Whether the data exceeds 125% of the memory limit, or half of the disk reserve is used. */
export function isSeverelyShort(
  memory: MemorySpace | undefined,
  disk: DiskSpace | undefined,
): boolean {
  return (
    isMemoryShort(memory && { ...memory, maxBytes: SEVERE.memoryShare * memory.maxBytes }) ||
    isShort(disk && { ...disk, reserveBytes: SEVERE.reserveShare * disk.reserveBytes })
  );
}

/** Returns undefined if there is enough memory and disk space. */
export function shortageOf(
  memory: MemorySpace | undefined,
  disk: DiskSpace | undefined,
): Shortage | undefined {
  if (!isMemoryShort(memory) && !isShort(disk)) return undefined;
  const resource = isMemoryShort(memory) ? 'memory' : 'disk';
  return { resource, isSevere: isSeverelyShort(memory, disk) };
}

/** The error for a write that its group's leader has refused. The write had no effect. */
export function shortageError(resource: ScarceResource, remedy = DELETE_KEYS): ConclaveError {
  const isMemory = resource === 'memory';
  const problem = isMemory ? 'has reached its memory limit' : 'has a nearly full disk';
  const next = isMemory ? `${remedy}, or raise the limit` : `free disk space, or ${remedy}`;
  return new ConclaveError(
    isMemory ? 'MEMORY_FULL' : 'DISK_FULL',
    `a server with a replica of this data ${problem} (see the servers' logs): writes that add ` +
      `data are refused; ${next}`,
  );
}
