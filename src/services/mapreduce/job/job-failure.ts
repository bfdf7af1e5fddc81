/** Converts the permanent failure of a job into the error for its caller. */
import type { JobFailure } from '../../../../machines/mapreduce/messages.js';
import { ConclaveError } from '../../../runtime/support/errors.js';

export function asJobFailed(failure: JobFailure | null): ConclaveError {
  const cause = failure?.cause ?? undefined;
  const error = new Error(cause?.message);
  if (cause?.stack !== undefined) error.stack = cause.stack;
  return new ConclaveError('JOB_FAILED', failure?.message ?? 'the job was cancelled', {
    ...(cause === undefined ? {} : { cause: error }),
  });
}
