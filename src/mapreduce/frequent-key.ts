/**
 * All values of a key go to one call of `reduce`, on however many machines a job runs. When that
 * takes long or fails, the user is told which key it is.
 */
import type { AttemptFailure } from '../../machines/mapreduce/job-spec.js';
import { quoted } from './output-line.js';

/** A key is frequent from so many values on, or from so many bytes of them. */
export const FREQUENT_VALUES = 100_000;
export const FREQUENT_BYTES = 16 << 20;

export interface FrequentKey {
  /** Its beginning, if it is long. */
  readonly key: string;
  /** How many have been read. */
  readonly values: number;
}

export function describeKey({ key, values }: FrequentKey): string {
  const remedy = 'combine them, or spread them over several keys';
  return `the key ${quoted(key)} has ${values} values or more (${remedy})`;
}

/** A failure for want of memory or time, with the key that was in hand. */
export function withFrequentKey(
  failure: AttemptFailure,
  key: FrequentKey | undefined,
): AttemptFailure {
  if (key === undefined || !['memory', 'timeout'].includes(failure.kind)) return failure;
  return { ...failure, message: `${describeKey(key)}: ${failure.message}` };
}
