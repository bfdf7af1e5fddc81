/**
 * Limits the length of a line or word for built-in apps. They run in a thread, where a string that
 * is too large for the heap would make V8 abort the whole process. User modules need no limit,
 * because they run in a child process (attempt/process-pool.ts).
 */
import { constants, isAscii } from 'node:buffer';
import { resourceLimits } from 'node:worker_threads';
import type { JobSpec, Split } from '../../../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { TooLargeError } from '../attempt-errors.js';
import type { InputFile } from './inputs.js';

const MEBIBYTE = 1 << 20;
/**
 * The number of copies of a text that the heap must have space for. The text exists as input, as
 * the key of a pair, and as output.
 */
const COPIES = 4;
/** Every heap can hold a text of this size, so shorter texts are not checked. */
export const SHORT_TEXT_BYTES = MEBIBYTE;

/** A code unit takes at most 3 bytes of UTF-8, so a larger file cannot fit into one string. */
const WHOLE_TEXT_BYTES_MAX = constants.MAX_STRING_LENGTH * 3;
/** The error message for a file that exceeds the maximum size of a string or buffer. */
export const FILE_TOO_LARGE_MESSAGE =
  'it is too large to pass to the app as a whole; export mapStream instead of map to read it as ' +
  'a stream, or export splittable = true if map accepts any run of whole lines';

/** Rejects files that cannot fit into a string. Smaller files are checked when they are read. */
export function requireWholeTexts(inputs: readonly InputFile[]): void {
  const large = inputs.find(({ sizeBytes }) => sizeBytes > WHOLE_TEXT_BYTES_MAX);
  if (large === undefined) return;
  throw new ConclaveError('INPUT', `cannot read ${large.file}: ${FILE_TOO_LARGE_MESSAGE}`);
}

/** The minimum heap limit of an attempt's thread. */
const HEAP_MIB_MIN = 256;

/** Returns the heap limit for reduces, and for maps that do not hold a whole file. */
export function baseHeapMebibytes(job: JobSpec): number {
  return Math.max(HEAP_MIB_MIN, Math.ceil(job.memoryBytes / MEBIBYTE));
}

/** An unsplit file is in memory both as bytes and as a string of up to two bytes per character. */
const WHOLE_FILE_FACTOR = 4;

/** Returns the additional memory for the largest of these files, if a map holds them whole. */
export function wholeFileMebibytes(job: JobSpec, splits: readonly Split[]): number {
  if (job.splittable || job.streamsFiles) return 0;
  const largest = splits.reduce((max, { start, end }) => Math.max(max, end - start), 0);
  return Math.ceil((largest * WHOLE_FILE_FACTOR) / MEBIBYTE);
}

/** The position at which a text starts. */
export interface TextPlace {
  readonly file: string;
  readonly offset: number;
}

/** Throws TooLargeError if the text would not fit into this thread's heap or `heapMebibytes`. */
export function requireHeapFor(
  bytes: Uint8Array,
  place: TextPlace,
  heapMebibytes = Number.POSITIVE_INFINITY,
): void {
  if (bytes.length <= SHORT_TEXT_BYTES) return;
  // The main thread, in which tests and filters run attempts, has no resource limits.
  const own = resourceLimits.maxOldGenerationSizeMb ?? Number.POSITIVE_INFINITY;
  const heapBytes = Math.min(own, heapMebibytes) * MEBIBYTE;
  const textBytes = bytes.length * (isAscii(bytes) ? 1 : 2);
  if (textBytes * COPIES <= heapBytes) return;
  const needed = Math.ceil((textBytes * COPIES) / MEBIBYTE);
  throw new TooLargeError(
    `${place.file}: the line or word at byte ${place.offset} has ${bytes.length} bytes, which ` +
      `is too large for a worker's memory; set --memory to at least ${needed} MiB per worker`,
  );
}
