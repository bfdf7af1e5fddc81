/** Converts the permanent failure of a job into the error for its caller. */
import type { AttemptFailure, JobSpec } from '../../../../machines/mapreduce/job-spec.js';
import type { JobFailure } from '../../../../machines/mapreduce/messages.js';
import { ConclaveError } from '../../../runtime/support/errors.js';

export function asJobFailed(failure: JobFailure | null, job: JobSpec): ConclaveError {
  const cause = failure?.cause ?? undefined;
  const error = new Error(cause?.message);
  if (cause?.stack !== undefined) error.stack = cause.stack;
  const message = failure?.message ?? 'the job was cancelled';
  return new ConclaveError('JOB_FAILED', message + mapAdvice(cause, job), {
    ...(cause === undefined ? {} : { cause: error }),
  });
}

/** Suggests a remedy if a module failed while it mapped a file. Other errors name their own. */
function mapAdvice(cause: AttemptFailure | undefined, job: JobSpec): string {
  if (job.app.type !== 'module' || cause?.file === undefined) return '';
  if (job.skipBadRecords || job.streamsFiles) return '';
  if (cause.kind === 'memory' && !job.splittable) {
    return '; or export mapStream instead of map, to read the file as a stream';
  }
  if (cause.kind !== 'exception' && cause.kind !== 'exit') return '';
  const advice = '; to skip the lines on which map fails, ';
  if (job.splittable) return `${advice}add --skip-bad-records`;
  const condition = 'but only if map needs no other line, such as a header row';
  return `${advice}export splittable and add --skip-bad-records, ${condition}`;
}
