/** Tells a driver when the server is near the end of its memory, so that it takes no more data. */
import { ConclaveError } from '../../../runtime/support/errors.js';
import { heapLimitBytes, oldBytes } from '../../../store/replicas/thread/memory-gauge.js';

/** A driver counts its rows in this unit, so that it seldom writes to memory that all share. */
const UNIT_BYTES = 4096;
/** V8 collects garbage well before its limit, so most of a heap that is this full is in use. */
const HEAP_SHARE_MAX = 3 / 4;
/** Reading the heap's size takes microseconds, so one reading answers this many questions. */
const ANSWERS_PER_READING = 64;

/** The shared memory of a single server's guards. In a cluster, the store counts the rows. */
export interface PackedMemory {
  readonly maxBytes: number;
  /** The size of the packed rows of all drivers, and the part of this driver. */
  readonly total: Int32Array;
  readonly own: Int32Array;
}

export class MemoryGuard {
  readonly #memory: PackedMemory | undefined;
  #isHeapFull = false;
  #answers = 0;

  constructor(memory: PackedMemory | undefined) {
    this.#memory = memory;
  }

  setPackedBytes(bytes: number): void {
    if (this.#memory === undefined) return;
    const { total, own } = this.#memory;
    const units = Math.floor(bytes / UNIT_BYTES);
    if (units !== own[0]) Atomics.add(total, 0, units - Atomics.exchange(own, 0, units));
  }

  /** Returns the refusal of a call, if the stored members and keys have reached `maxMemory`. */
  dataError(): ConclaveError | undefined {
    const memory = this.#memory;
    if (memory === undefined || (memory.total[0] as number) * UNIT_BYTES < memory.maxBytes) {
      return undefined;
    }
    const mebibytes = Number((memory.maxBytes / 2 ** 20).toFixed(2));
    const problem = `the members and idempotency keys have reached the limit of ${mebibytes} MiB`;
    return new ConclaveError('MEMORY_FULL', `${problem}; remove members, or raise maxMemory`);
  }

  /** Returns the refusal of a call that would load another member, if the heap is nearly full. */
  heapError(): ConclaveError | undefined {
    if (this.#answers++ % ANSWERS_PER_READING === 0) {
      this.#isHeapFull = oldBytes() > HEAP_SHARE_MAX * heapLimitBytes();
    }
    if (!this.#isHeapFull) return undefined;
    const problem = 'the heap of a thread is nearly full of members that cannot be evicted';
    const remedy = "let their invokes end, remove members, or raise Node's --max-old-space-size";
    return new ConclaveError('MEMORY_FULL', `${problem}; ${remedy}`);
  }
}
