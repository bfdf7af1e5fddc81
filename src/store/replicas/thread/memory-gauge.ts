/**
 * Reports a replica's memory use from its thread to the store. The live heap size is known only
 * after a major garbage collection. Between collections it is estimated from the state machine's
 * own count. The replicas of a shared thread have one heap, and each reports all of it.
 */

import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import { type MessagePort, resourceLimits, threadId } from 'node:worker_threads';
import type { Replicated } from '../../../../actors/rsm/replicated.js';
import type { MemoryUse } from '../../../../actors/rsm/state-machine.js';
import { clearTimeout, performance, setTimeout } from '../../../runtime/support/timers.js';
import type { ReplicaMemory } from '../memory-space.js';

/** The sampling interval. A sample costs microseconds, too much for every turn. */
const SAMPLE_MS = 10;
/** The delay of the sample that covers the last turn of a burst. */
const LAST_SAMPLE_MS = 50;
const REPORT_MS = 1_000;
/** A change of this size is reported without waiting for the next periodic report. */
const REPORT_BYTES = 256 * 1024;

const NOTHING: MemoryUse = { keys: 0, heapBytes: 0, bufferBytes: 0 };
const MAJOR = constants.NODE_PERFORMANCE_GC_MAJOR;
const MEBIBYTE = 2 ** 20;
const YOUNG_MB = 48;
const NOT_OLD = new Set(['read_only_space', 'new_space', 'new_large_object_space']);

/** A performance entry of type `gc`. */
type Collection = PerformanceEntry & { readonly detail?: { readonly kind?: number } };

/** The heap of this thread, and the gauges of the replicas that use it. */
class Heap {
  /** The heap that each replica's data used at its last sample. */
  readonly #gauges = new Map<MemoryGauge, number>();
  #dataBytes = 0;
  /** The live heap after the last major collection, excluding the state machines' data. */
  #overheadBytes = oldBytes();
  #reportCount = 0;

  constructor() {
    new PerformanceObserver((list) => {
      const collections = list.getEntries() as readonly Collection[];
      if (!collections.some(({ detail }) => detail?.kind === MAJOR)) return;
      for (const gauge of this.#gauges.keys()) this.update(gauge, gauge.use().heapBytes);
      this.#overheadBytes = oldBytes() - this.#dataBytes;
      // Idle replicas take no turns, so ask them to report the result.
      for (const gauge of this.#gauges.keys()) gauge.sample();
    }).observe({ entryTypes: ['gc'] });
  }

  /** The part of the live heap that no state machine has counted, such as a user's data. */
  get overheadBytes(): number {
    return Math.max(0, this.#overheadBytes);
  }

  report(): Pick<ReplicaMemory, 'heapBytes' | 'heap'> {
    const heapBytes = this.#dataBytes + this.overheadBytes;
    return { heapBytes, heap: { threadId, reportCount: ++this.#reportCount } };
  }

  /** Records the heap that a replica's data uses. Undefined: the replica has ended. */
  update(gauge: MemoryGauge, bytes: number | undefined): void {
    this.#dataBytes += (bytes ?? 0) - (this.#gauges.get(gauge) ?? 0);
    if (bytes === undefined) this.#gauges.delete(gauge);
    else this.#gauges.set(gauge, bytes);
  }
}

let threadHeap: Heap | undefined;

/** The fields of a report that do not describe memory. */
type OtherFields = Pick<ReplicaMemory, 'syncMicros' | 'watcherCount'>;

export class MemoryGauge {
  readonly #replicated: Replicated;
  readonly #otherFields: () => OtherFields;
  readonly #heap: Heap;
  readonly #heapLimitBytes = heapLimitBytes();
  #watchers: MessagePort[] = [];
  #reportedBytes = 0;
  #reportedOverheadBytes = 0;
  #reportedMs = 0;
  #sampledMs = 0;
  #timer: NodeJS.Timeout | undefined;
  /** Reports the last small change before the replica falls asleep and takes no more turns. */
  #reportTimer: NodeJS.Timeout | undefined;

  constructor(replicated: Replicated, otherFields: () => OtherFields) {
    this.#replicated = replicated;
    this.#otherFields = otherFields;
    threadHeap ??= new Heap();
    this.#heap = threadHeap;
    this.#heap.update(this, 0);
  }

  /** Subscribes a port. It receives a report at once, and further reports as the replica works. */
  watch(port: MessagePort): void {
    port.on('close', () => {
      this.#watchers = this.#watchers.filter((it) => it !== port);
    });
    this.#watchers.push(port);
    this.#reportedMs = Number.NEGATIVE_INFINITY;
    this.sample();
  }

  /** Called after each turn. Sampling is throttled, and a timer covers the last turn of a burst. */
  look(): void {
    if (this.#watchers.length === 0) return;
    if (performance.now() >= this.#sampledMs + SAMPLE_MS) this.sample();
    else {
      this.#timer ??= setTimeout(() => {
        this.#timer = undefined;
        this.sample();
      }, LAST_SAMPLE_MS);
    }
  }

  close(): void {
    clearTimeout(this.#timer);
    clearTimeout(this.#reportTimer);
    this.#heap.update(this, undefined);
    for (const port of this.#watchers) port.close();
    this.#watchers = [];
  }

  /** Reports a large change at once, and a small one with the next periodic report. */
  sample(): void {
    if (this.#watchers.length === 0) return;
    const nowMs = performance.now();
    this.#sampledMs = nowMs;
    const { keys, heapBytes, bufferBytes } = this.use();
    this.#heap.update(this, heapBytes);
    const dataBytes = heapBytes + bufferBytes;
    const { overheadBytes } = this.#heap;
    const isChanged =
      Math.abs(dataBytes - this.#reportedBytes) >= REPORT_BYTES ||
      Math.abs(overheadBytes - this.#reportedOverheadBytes) >= REPORT_BYTES;
    if (!isChanged && nowMs < this.#reportedMs + REPORT_MS) {
      this.#reportTimer ??= setTimeout(() => {
        this.#reportTimer = undefined;
        this.look();
      }, REPORT_MS);
      return;
    }
    this.#reportedBytes = dataBytes;
    this.#reportedOverheadBytes = overheadBytes;
    this.#reportedMs = nowMs;
    const memory: ReplicaMemory = {
      index: this.#replicated.lastApplied,
      keys,
      dataBytes,
      keyBytes: heapBytes,
      ...this.#heap.report(),
      heapLimitBytes: this.#heapLimitBytes,
      ...this.#otherFields(),
    };
    for (const port of this.#watchers) port.postMessage(memory);
  }

  use(): MemoryUse {
    return this.#replicated.machine.memoryUse?.() ?? NOTHING;
  }
}

/** The used size of the old generation. V8 terminates a thread when that is full. */
export function oldBytes(): number {
  return getHeapSpaceStatistics().reduce((sum, { space_name, space_used_size }) => {
    return NOT_OLD.has(space_name) ? sum : sum + space_used_size;
  }, 0);
}

/** The limit of the old generation. V8's `heap_size_limit` includes the young generation. */
export function heapLimitBytes(): number {
  const youngMb = resourceLimits.maxYoungGenerationSizeMb ?? YOUNG_MB;
  const { heap_size_limit: limitBytes } = getHeapStatistics();
  return Math.max(limitBytes / 4, limitBytes - youngMb * MEBIBYTE);
}
