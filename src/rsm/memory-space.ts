/**
 * How much memory the data of a server takes, and from when on nothing may be added. What replicas
 * hold is counted, not measured: garbage would refuse writes when there is room, and what was
 * deleted would still be there. A store that had filled its memory could do nothing any more, not
 * even delete, nor open again.
 */

import { totalmem } from 'node:os';
import type { Micros } from '../../actors/ports.js';
import { DEFAULT_RSM_OPTIONS } from '../../actors/rsm/rsm.js';
import { cgroupMemoryLimit } from '../cgroup.js';
import { usage } from '../errors.js';
import { isMemoryShort } from './shortage.js';

export { isMemoryShort };

/** A replica, as it says itself. */
export interface ReplicaMemory {
  /** The last entry of the log that it has executed. */
  readonly index: number;
  /** How many it has. */
  readonly keys: number;
  /** What the data takes: keys, values and what stands around them. */
  readonly dataBytes: number;
  /** The part that is on the heap: the keys, and the objects that hold them. */
  readonly keyBytes: number;
  /** What is alive of its thread's heap, which has the keys, and much besides. */
  readonly heapBytes: number;
  /** V8 ends the thread when it needs more. */
  readonly heapLimitBytes: number;
  /** What a sync of its log takes; it is told together with its memory. */
  readonly syncMicros?: Micros;
}

/** Replicas of a group, dead ones too: they come back. Undefined: nothing is known of it yet. */
export type GroupMemory = readonly (ReplicaMemory | undefined)[];

export interface MemorySpace {
  /** What the data takes in all replicas together. */
  readonly usedBytes: number;
  /** With so much, nothing may be added. */
  readonly maxBytes: number;
  /** In how many replicas a key is, and what one has on average, in one of them. */
  readonly copies: number;
  readonly meanBytes: number;
  /** What is alive of the heap that is the fullest, and with how much nothing may be added. */
  readonly heapBytes: number;
  readonly heapMaxBytes: number;
}

const MEBIBYTE = 2 ** 20;

/**
 * The share of a heap that data may take. The rest is for what comes and goes: garbage, a table
 * that grows, and what a snapshot that is being written still needs of what is deleted meanwhile.
 */
const HEAP_SHARE = 1 / 2;

/** What a thread of a server takes before it has data, about. */
const THREAD_BYTES = 28 * MEBIBYTE;
/** Controllers, the port, the page and the owner. */
const THREADS_BESIDE = 6;
/** The share of what the machine has left then. The rest is for garbage, logs and clients. */
const MACHINE_SHARE = 1 / 2;
const MAX_BYTES_MIN = 16 * MEBIBYTE;

/** What the logs in memory may take together, as a share of what the data may take. */
const LOGS_SHARE = 1 / 4;
const LOG_BYTES_MIN = MEBIBYTE;

/** With how much of its heap alive a replica is to be given no more. */
export function replicaHeapMax({ heapLimitBytes }: ReplicaMemory): number {
  return Math.floor(HEAP_SHARE * heapLimitBytes);
}

/** The one that says what each of them holds, once all are where it is. */
export function foremostOf(replicas: GroupMemory): ReplicaMemory | undefined {
  let foremost: ReplicaMemory | undefined;
  for (const replica of replicas) {
    if (replica !== undefined && replica.index > (foremost?.index ?? -1)) foremost = replica;
  }
  return foremost;
}

export function memorySpaceOf(groups: readonly GroupMemory[], maxBytes: number): MemorySpace {
  let [usedBytes, copies, meanBytes] = [0, 1, 0];
  let fullest = { heapBytes: 0, heapMaxBytes: Number.POSITIVE_INFINITY };
  for (const replicas of groups) {
    for (const replica of replicas) {
      if (replica === undefined) continue;
      const { heapBytes } = replica;
      const heapMaxBytes = replicaHeapMax(replica);
      if (heapBytes / heapMaxBytes >= fullest.heapBytes / fullest.heapMaxBytes) {
        fullest = { heapBytes, heapMaxBytes };
      }
    }
    const { keys = 0, dataBytes = 0 } = foremostOf(replicas) ?? {};
    usedBytes += replicas.length * dataBytes;
    copies = Math.max(copies, replicas.length);
    meanBytes = Math.max(meanBytes, dataBytes / Math.max(1, keys));
  }
  return { usedBytes, maxBytes, copies, meanBytes, ...fullest };
}

/** For the operator, when that has changed. */
export function memoryAdviceOn(space: MemorySpace): string {
  const { usedBytes, maxBytes, heapBytes, heapMaxBytes } = space;
  const isOfHeap = heapBytes >= heapMaxBytes;
  const [used, max, what, more] = isOfHeap
    ? [heapBytes, heapMaxBytes, "a replica's heap", "raise Node's --max-old-space-size"]
    : [usedBytes, maxBytes, 'the memory for the data', 'allow more'];
  const taken = `${Math.ceil(used / MEBIBYTE)} of ${Math.floor(max / MEBIBYTE)} MiB of ${what}`;
  return isMemoryShort(space)
    ? `${taken}: what adds data is refused; delete keys, or ${more}`
    : `${taken}: everything is executed again`;
}

/** The memory available to this process: that of the machine, or a smaller cgroup limit. */
export function machineBytes(): number {
  const constrained = process.constrainedMemory() || Number.POSITIVE_INFINITY;
  return Math.min(totalmem(), constrained, cgroupMemoryLimit());
}

export interface MemoryOptions {
  /**
   * The bytes that the data may take in all replicas together: with so much, what adds data is
   * refused. Default: half of what the machine or the container has for it. Half of the heap of a
   * replica's thread is a bound, too.
   */
  readonly maxMemory?: number;
}

/**
 * What the data may take in so many replicas together, and how long their logs may be, where their
 * owner does not say it. Throws `USAGE`.
 */
export function memoryBounds(
  given: MemoryOptions & { readonly maxRaftState?: number },
  replicas: number,
): { readonly maxMemory: number; readonly maxRaftState: number } {
  const { maxMemory = defaultMaxBytes(machineBytes(), replicas), maxRaftState } = given;
  if (!(Number.isSafeInteger(maxMemory) && maxMemory > 0)) {
    throw usage(`maxMemory is a number of bytes above 0, not ${maxMemory}`);
  }
  return { maxMemory, maxRaftState: maxRaftState ?? logBytesWithin(maxMemory, replicas) };
}

/** What the data may take where nobody has said it. */
export function defaultMaxBytes(machine: number, replicas: number): number {
  const base = (replicas + THREADS_BESIDE) * THREAD_BYTES;
  return Math.max(MAX_BYTES_MIN, Math.floor(MACHINE_SHARE * (machine - base)));
}

/** How long the log of each of so many replicas may become before a snapshot shortens it. */
export function logBytesWithin(maxBytes: number, replicas: number): number {
  const share = Math.floor((LOGS_SHARE * maxBytes) / replicas);
  return Math.min(DEFAULT_RSM_OPTIONS.maxRaftState, Math.max(LOG_BYTES_MIN, share));
}
