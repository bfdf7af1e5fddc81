/** Reports the records that `--skip-bad-records` left out of a job or a task. */

import type { SkippedRecords } from '../../../machines/mapreduce/job-spec.js';
import { plural } from '../../runtime/support/counts.js';
import type { Output } from './output.js';

const PRINTED_EXAMPLES_MAX = 5;

/** Prints a few examples and the total. They are warnings, so `--quiet` does not hide them. */
export function warnOfSkipped(output: Output, subject: string, skipped: SkippedRecords): void {
  if (skipped.count === 0) return;
  for (const { file, offset, message } of skipped.examples.slice(0, PRINTED_EXAMPLES_MAX)) {
    output.warn(`skipped the record at byte ${offset} of ${file}: ${message}`);
  }
  output.warn(`${subject} skipped ${plural(skipped.count, 'record')} in total`);
}
