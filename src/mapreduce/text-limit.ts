/**
 * How long a line or a word may be in the thread of a built-in app: one that its heap cannot hold
 * would make V8 abort the whole process. User modules have a process to lose (process-pool.ts).
 */
import { constants, isAscii } from 'node:buffer';
import { resourceLimits } from 'node:worker_threads';
import type { JobSpec } from '../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../errors.js';
import { TooLargeError } from './attempt-errors.js';
import type { InputFile } from './inputs.js';

const MEBIBYTE = 1 << 20;
/** As text, as the key of a pair and as a part of the output: so often a text is in memory. */
const COPIES = 4;
/** Any heap has room for this, so that the usual is not looked at. */
export const SHORT_TEXT_BYTES = MEBIBYTE;

/** A unit of a string is at most so many bytes of UTF-8: no string holds more than this. */
const WHOLE_TEXT_BYTES_MAX = constants.MAX_STRING_LENGTH * 3;
/** Said of a file that is more than one string or one buffer can hold. */
export const FILE_TOO_LARGE_MESSAGE =
  'it is too large to be given to the app as a whole; export splittable = true from the module, ' +
  'and it gets some whole lines at a time';

/** Whether smaller ones fit is seen when they are read: it depends on what they hold. */
export function requireWholeTexts(inputs: readonly InputFile[]): void {
  const large = inputs.find(({ sizeBytes }) => sizeBytes > WHOLE_TEXT_BYTES_MAX);
  if (large === undefined) return;
  throw new ConclaveError('INPUT', `cannot read ${large.file}: ${FILE_TOO_LARGE_MESSAGE}`);
}

/** Any thread gets at least so much heap. */
export const HEAP_MIB_MIN = 256;

/** The heap of a thread that runs reduces, and maps of what is cut into splits. */
export function baseHeapMebibytes(job: JobSpec): number {
  return Math.max(HEAP_MIB_MIN, Math.ceil(job.memoryBytes / MEBIBYTE));
}

/** Where the text begins. */
export interface TextPlace {
  readonly file: string;
  readonly offset: number;
}

/** Throws TooLargeError for bytes that this thread, or one with that heap, cannot have as text. */
export function requireHeapFor(
  bytes: Uint8Array,
  place: TextPlace,
  heapMebibytes = Number.POSITIVE_INFINITY,
): void {
  if (bytes.length <= SHORT_TEXT_BYTES) return;
  // None in the main thread, where tests run attempts.
  const own = resourceLimits.maxOldGenerationSizeMb ?? Number.POSITIVE_INFINITY;
  const heapBytes = Math.min(own, heapMebibytes) * MEBIBYTE;
  const textBytes = bytes.length * (isAscii(bytes) ? 1 : 2);
  if (textBytes * COPIES <= heapBytes) return;
  const needed = Math.ceil((textBytes * COPIES) / MEBIBYTE);
  throw new TooLargeError(
    `${place.file}: the line or word at byte ${place.offset} has ${bytes.length} bytes, too many ` +
      `for the memory of a worker; by --memory each worker should have ${needed} MiB`,
  );
}
