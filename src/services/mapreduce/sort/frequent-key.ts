/**
 * Reports hot keys. All values of a key go to one call of `reduce`, however many machines the job
 * uses. If that call is slow or fails, the message names the key.
 */
import type { AttemptFailure } from '../../../../machines/mapreduce/job-spec.js';
import { quoted } from '../output-line.js';

/** A key is frequent if it has this many values, or this many bytes of values. */
export const FREQUENT_VALUES = 100_000;
export const FREQUENT_BYTES = 16 << 20;

export interface FrequentKey {
  /** The key, truncated if it is long. */
  readonly key: string;
  /** The number of values read so far. */
  readonly values: number;
}

export function describeKey({ key, values }: FrequentKey): string {
  const remedy =
    'combine them, spread them over several keys, or export reduceIterator instead of reduce ' +
    'to read them one at a time';
  return `the key ${quoted(key)} has at least ${values} values (${remedy})`;
}

/** Adds the current frequent key to the message of a timeout or an out-of-memory failure. */
export function withFrequentKey(
  failure: AttemptFailure,
  key: FrequentKey | undefined,
): AttemptFailure {
  if (key === undefined || !['memory', 'timeout'].includes(failure.kind)) return failure;
  return { ...failure, message: `${describeKey(key)}: ${failure.message}` };
}
