/**
 * Computes the memory that a server's data uses, and the limit at which writes are refused. A store
 * that ran out of memory could neither delete keys nor restart. The size is computed from the
 * stored keys and values, because a measurement of the heap would include garbage and deleted keys.
 */

import { totalmem } from 'node:os';
import type { Micros } from '../../../actors/ports.js';
import { cgroupMemoryLimit } from '../../runtime/platform/cgroup.js';
import { DELETE_KEYS, isMemoryShort, type MemorySpace } from './shortage.js';

/** The message that subscribes to memory reports on a replica's channel. */
export const WATCH_MEMORY = 'memory';

/** A replica's report of its memory use. */
export interface ReplicaMemory {
  /** The index of the last log entry that the replica has applied. */
  readonly index: number;
  /** The number of keys. */
  readonly keys: number;
  /** The size of the data: keys, values and their overhead. */
  readonly dataBytes: number;
  /** The part of `dataBytes` that is on the heap: the keys, and the objects that hold them. */
  readonly keyBytes: number;
  /** The estimated live heap of the replica's thread, including the keys. */
  readonly heapBytes: number;
  /** Identifies that heap, and orders the reports of the replicas that share it. */
  readonly heap?: { readonly threadId: number; readonly reportCount: number };
  /** V8 terminates the thread when its heap exceeds this size. */
  readonly heapLimitBytes: number;
  /** The fsync latency of the replica's log, which is sent in the same report. */
  readonly syncMicros?: Micros;
  /** In a key/value store: the watches that the replica serves as the leader. */
  readonly watcherCount?: number | undefined;
}

/** The reports of a group's replicas, including dead ones. Undefined: no report has arrived. */
export type GroupMemory = readonly (ReplicaMemory | undefined)[];

const MEBIBYTE = 2 ** 20;

/**
 * The share of a heap that data may use. The rest is for garbage, growing tables, and deleted
 * entries that a snapshot in progress still needs.
 */
const HEAP_SHARE = 1 / 2;

/** The approximate memory of a server thread that holds no data. */
const THREAD_BYTES = 28 * MEBIBYTE;
/** Threads other than data replicas: controllers, Redis server, visualizer and main thread. */
const OTHER_THREADS = 6;
/** The data's share of the remaining memory. The rest is for garbage, logs and clients. */
const MACHINE_SHARE = 1 / 2;
const MAX_BYTES_MIN = 16 * MEBIBYTE;

/** The limit on all in-memory logs together, as a share of the data limit. */
const LOGS_SHARE = 1 / 4;
const LOG_BYTES_MIN = MEBIBYTE;

/** The live heap size at which a replica should receive no more data. */
export function replicaHeapMax({ heapLimitBytes }: ReplicaMemory): number {
  return Math.floor(HEAP_SHARE * heapLimitBytes);
}

/** The report with the highest applied index. The other replicas will reach the same size. */
export function mostAdvancedOf(replicas: GroupMemory): ReplicaMemory | undefined {
  let newest: ReplicaMemory | undefined;
  for (const replica of replicas) {
    if (replica !== undefined && replica.index > (newest?.index ?? -1)) newest = replica;
  }
  return newest;
}

export function memorySpaceOf(groups: readonly GroupMemory[], maxBytes: number): MemorySpace {
  let [usedBytes, copies, meanBytes] = [0, 1, 0];
  let fullest = { heapBytes: 0, heapMaxBytes: Number.POSITIVE_INFINITY };
  for (const report of latestOfEachHeap(groups.flat())) {
    const { heapBytes } = report;
    const heapMaxBytes = replicaHeapMax(report);
    if (heapBytes / heapMaxBytes >= fullest.heapBytes / fullest.heapMaxBytes) {
      fullest = { heapBytes, heapMaxBytes };
    }
  }
  for (const replicas of groups) {
    const { keys = 0, dataBytes = 0 } = mostAdvancedOf(replicas) ?? {};
    usedBytes += replicas.length * dataBytes;
    copies = Math.max(copies, replicas.length);
    meanBytes = Math.max(meanBytes, dataBytes / Math.max(1, keys));
  }
  return { usedBytes, maxBytes, copies, meanBytes, ...fullest };
}

/** An idle replica's report is out of date once a neighbour on its thread has deleted keys. */
function latestOfEachHeap(reports: GroupMemory): Iterable<ReplicaMemory> {
  const latest = new Map<unknown, ReplicaMemory>();
  for (const report of reports) {
    if (report === undefined) continue;
    const { threadId = report, reportCount = 0 } = report.heap ?? {};
    if (reportCount >= (latest.get(threadId)?.heap?.reportCount ?? 0)) latest.set(threadId, report);
  }
  return latest.values();
}

/** The message for the operator when memory runs low or recovers. */
export function memoryAdviceOn(space: MemorySpace, remedy = DELETE_KEYS): string {
  const { usedBytes, maxBytes, heapBytes, heapMaxBytes } = space;
  const isOfHeap = heapBytes >= heapMaxBytes;
  const [used, max, what, more] = isOfHeap
    ? [heapBytes, heapMaxBytes, "a replica's heap", "raise Node's --max-old-space-size"]
    : [usedBytes, maxBytes, 'the data memory limit', 'raise the limit'];
  const taken = `${Math.ceil(used / MEBIBYTE)} of ${Math.floor(max / MEBIBYTE)} MiB of ${what}`;
  return isMemoryShort(space)
    ? `${taken}: writes that add data are refused; ${remedy}, or ${more}`
    : `${taken}: writes are accepted again`;
}

/** The memory available to this process: that of the machine, or a smaller cgroup limit. */
export function machineBytes(): number {
  const constrained = process.constrainedMemory() || Number.POSITIVE_INFINITY;
  return Math.min(totalmem(), constrained, cgroupMemoryLimit());
}

/** The default of `maxMemory` on a machine with `machine` bytes of memory. */
export function defaultMaxBytes(machine: number, replicaThreads: number): number {
  const base = (replicaThreads + OTHER_THREADS) * THREAD_BYTES;
  return Math.max(MAX_BYTES_MIN, Math.floor(MACHINE_SHARE * (machine - base)));
}

/** The memory that each replica's log may use. */
export function logBytesWithin(maxBytes: number, replicas: number): number {
  const share = Math.floor((LOGS_SHARE * maxBytes) / replicas);
  return Math.max(LOG_BYTES_MIN, share);
}

/** The warning about heap usage when there is no memory limit, and so no write is refused. */
export function heapAdviceOn(space: MemorySpace): string {
  const [used, max] = [space.heapBytes, 2 * space.heapMaxBytes].map((it) =>
    Math.ceil(it / 2 ** 20),
  );
  const heap = `${used} of ${max} MiB of a replica's heap are in use`;
  if (!isMemoryShort(space)) return `${heap}: there is enough memory again`;
  return `${heap}; it crashes at the limit: store less, or raise Node's --max-old-space-size`;
}
