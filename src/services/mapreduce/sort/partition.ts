/**
 * Assigns keys to output files. All workers must agree regardless of locale or version, so the
 * function is part of the file format: FNV-1a 32 over the key's UTF-8 bytes, `& 0x7fffffff`, modulo
 * the number of partitions. Sorted output uses ranges between sampled boundaries instead.
 */
import type { Partitioning } from '../../../../machines/mapreduce/job-spec.js';
import { type ByteBlock, textOf } from './byte-block.js';

const FNV_OFFSET = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;

/** FNV-1a 32 of `bytes[start, end)`, as a signed integer. */
function fnv1a(bytes: Uint8Array, start: number, end: number): number {
  let hash = FNV_OFFSET;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ (bytes[i] as number), FNV_PRIME);
  return hash;
}

/**
 * Returns the key's range, which is the number of boundaries less than or equal to the key.
 * `boundaries` must be ascending, and n boundaries make n + 1 partitions.
 */
function partitionOfRange(
  boundaries: readonly Buffer[],
  bytes: Uint8Array,
  start: number,
  end: number,
): number {
  let low = 0;
  let high = boundaries.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const boundary = boundaries[middle] as Buffer;
    if (boundary.compare(bytes, start, end) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns a partition from 0 to `reduces` - 1. `text` is the key as a string, if available. */
export type Partitioner = (
  block: ByteBlock,
  start: number,
  end: number,
  text: string | undefined,
) => number;

/**
 * Returns the job's partitioner. It uses the sampled key ranges if the job has them. Otherwise it
 * uses the app's `partition` function, or the hash of the key if the app has none.
 */
export function makePartitioner(
  job: { readonly reduces: number; readonly partitioning: Partitioning },
  app: { readonly partition?: (key: string, partitions: number) => number },
): Partitioner {
  const { reduces, partitioning } = job;
  if (partitioning.type === 'ranges') {
    const boundaries = partitioning.bounds.map((bound) => Buffer.from(bound));
    return ({ bytes }, start, end) => partitionOfRange(boundaries, bytes, start, end);
  }
  const { partition } = app;
  if (partition === undefined) {
    return ({ bytes }, start, end) => (fnv1a(bytes, start, end) & 0x7fffffff) % reduces;
  }
  return (block, start, end, text) => {
    const key = text ?? textOf(block, start, end);
    const chosen = partition(key, reduces);
    if (Number.isInteger(chosen) && chosen >= 0 && chosen < reduces) return chosen;
    throw new RangeError(
      `partition(${JSON.stringify(key)}, ${reduces}) returned ${String(chosen)}; it must be an ` +
        `integer from 0 to ${reduces - 1}`,
    );
  };
}
