/**
 * Divides the input into map tasks (MapReduce §3.1: 16 to 64 MB per task). By default each file is
 * one task. For a splittable app, large files are split, and smaller files share a task as long as
 * all workers have enough tasks. A larger task lets the combiner merge more pairs, which leaves
 * less work for the reduces. If there are very many small files, they share tasks even if the app
 * is not splittable.
 */
import type { MapTask, Split } from '../../../../machines/mapreduce/job-spec.js';
import { usage } from '../../../runtime/support/errors.js';
import type { InputFile } from './inputs.js';

const MEBIBYTE = 1 << 20;
const SPLIT_BYTES_MIN = 4 * MEBIBYTE;
const SPLIT_BYTES_MAX = 64 * MEBIBYTE;
/** Output that is as large as this input still fits into the default buffer, without a spill. */
const UNCOMBINED_SPLIT_BYTES_MAX = 36 * MEBIBYTE;
/** Enough tasks per worker to balance the load, but few enough to keep the overhead low. */
const TASKS_PER_WORKER = 2;
/** With more files than this, small files share tasks. */
const FILES_UNGROUPED_MAX = 256;
const GROUP_BYTES_MAX = 4 * MEBIBYTE;
/** The approximate number of tasks that many small files are grouped into. */
const GROUPED_TASKS = 128;
/** The most tasks that `--split-size` may produce. Each costs memory and a few milliseconds. */
const TASKS_MAX = 100_000;

export interface SplitOptions {
  /** The app accepts parts of files. */
  readonly splittable: boolean;
  readonly workers: number;
  /** No combiner shrinks the output of a map, so a larger task saves no work. */
  readonly isUncombined?: boolean;
  /** Default: 4 to 64 MiB, depending on the input size and the number of workers. */
  readonly splitSizeBytes?: number | undefined;
}

/**
 * Returns the map tasks, ordered by input and position. Throws `USAGE` if the requested split size
 * would produce too many tasks.
 */
export function planMapTasks(inputs: readonly InputFile[], options: SplitOptions): MapTask[] {
  const totalBytes = inputs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const workers = Math.max(1, options.workers);
  const bytesMax = options.isUncombined ? UNCOMBINED_SPLIT_BYTES_MAX : SPLIT_BYTES_MAX;
  // Every worker gets the same number of tasks.
  const rounds = Math.max(TASKS_PER_WORKER, Math.ceil(totalBytes / (workers * bytesMax)));
  const even = totalBytes / (workers * rounds);
  const defaultBytes = Math.max(SPLIT_BYTES_MIN, Math.ceil(even));
  const splitBytes = options.splittable
    ? (options.splitSizeBytes ?? defaultBytes)
    : Number.POSITIVE_INFINITY;
  if (options.splitSizeBytes !== undefined) requireFewTasks(totalBytes, splitBytes);
  // For a small input, keep one task per file as in the labs. Grouping files would only spread the
  // work less evenly among the workers.
  const isShared = options.splittable && options.splitSizeBytes === undefined;
  const shareBytes = isShared && even >= SPLIT_BYTES_MIN ? Math.min(splitBytes, even) : 0;
  const filesPerTask =
    inputs.length > FILES_UNGROUPED_MAX ? Math.ceil(inputs.length / GROUPED_TASKS) : 1;
  const splits = inputs.flatMap((file, input) => cut(input, file, splitBytes));
  return groupSplits(splits, filesPerTask, shareBytes);
}

function requireFewTasks(totalBytes: number, splitBytes: number): void {
  const tasks = Math.ceil(totalBytes / splitBytes);
  if (tasks <= TASKS_MAX) return;
  throw usage(
    `--split-size ${splitBytes} cuts ${totalBytes} bytes of input into ${tasks} map tasks, but ` +
      `the limit is ${TASKS_MAX}; use at least ${Math.ceil(totalBytes / TASKS_MAX)}`,
  );
}

/** Splits a file into nearly equal parts of at most `splitBytes`. An empty file is one part. */
function cut(input: number, inputFile: InputFile, splitBytes: number): Split[] {
  const { file, path, sizeBytes, fingerprint } = inputFile;
  const parts = Math.max(1, Math.ceil(sizeBytes / splitBytes));
  const partBytes = Math.ceil(sizeBytes / parts);
  return Array.from({ length: parts }, (_, i) => ({
    input,
    file,
    path,
    start: Math.min(sizeBytes, i * partBytes),
    end: Math.min(sizeBytes, (i + 1) * partBytes),
    ...(fingerprint !== undefined && { fingerprint }),
  }));
}

/** If `shareBytes` is positive, adjacent splits are grouped into tasks of about that size. */
function groupSplits(splits: Split[], filesPerTask: number, shareBytes: number): MapTask[] {
  const groups: { splits: Split[]; bytes: number }[] = [];
  let totalBytes = 0;
  let lastShare = 0;
  for (const split of splits) {
    const bytes = split.end - split.start;
    const last = groups.at(-1);
    // Assign a split by the position of its midpoint in the whole input. Rounding errors then do
    // not accumulate, and there are never more tasks than shares.
    const share = Math.floor((totalBytes + bytes / 2) / shareBytes);
    const isSameShare = shareBytes > 0 && share === lastShare;
    const fits = last && last.splits.length < filesPerTask && last.bytes + bytes <= GROUP_BYTES_MAX;
    if (last !== undefined && (isSameShare || fits)) {
      last.splits.push(split);
      last.bytes += bytes;
    } else groups.push({ splits: [split], bytes });
    totalBytes += bytes;
    lastShare = share;
  }
  return groups.map((group, index) => ({ kind: 'map', index, ...group }));
}
