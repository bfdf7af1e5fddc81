/** The conditions under which writes that add data are refused. */
import type { DiskSpace } from './disk-space.js';
import type { MemorySpace } from './memory-space.js';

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
