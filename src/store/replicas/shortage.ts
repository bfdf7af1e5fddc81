/** The conditions under which writes that add data are refused. */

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
