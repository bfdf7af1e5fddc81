/**
 * The exceptions that an attempt throws inside its thread. `failureOf` converts them to an
 * `AttemptFailure`, from which the coordinator decides whether to retry.
 */
import type {
  AttemptFailure,
  AttemptId,
  FailureKind,
} from '../../../machines/mapreduce/job-spec.js';
import { messageOf } from '../../runtime/support/errors.js';

/** An input could not be read, or a result could not be written. */
export class IoError extends Error {}

/** An input is not valid text, or it changed during the job. A retry cannot help. */
export class BadInputError extends Error {}

/** A section of a map's output is missing, truncated or corrupt. */
export class InputLostError extends Error {
  readonly lostMap: AttemptId;

  constructor(lostMap: AttemptId, message: string) {
    super(message);
    this.lostMap = lostMap;
  }
}

/** A line or word does not fit into the thread's heap. A retry would have the same heap. */
export class TooLargeError extends Error {}

/** A key or value cannot be written in the output format. A retry cannot help. */
export class BadOutputError extends Error {}

/** An attempt uses too many counters. No single record is the cause, so none is skipped. */
export class TooManyCountersError extends Error {}

/** The app's module cannot be loaded, or does not await its work. A retry cannot help. */
export class AppError extends Error {}

/** The module loaded, but does not have the exports of an app. */
export class WrongExportsError extends AppError {}

function kindOf(error: unknown): FailureKind {
  if (error instanceof InputLostError) return 'inputLost';
  if (error instanceof BadInputError) return 'badInput';
  if (error instanceof BadOutputError || error instanceof TooManyCountersError) return 'badOutput';
  if (error instanceof TooLargeError) return 'tooLarge';
  if (error instanceof AppError) return 'app';
  return error instanceof IoError ? 'io' : 'exception';
}

export function failureOf(error: unknown): AttemptFailure {
  const stack = error instanceof Error ? error.stack : undefined;
  return {
    kind: kindOf(error),
    message: messageOf(error),
    ...(stack === undefined ? {} : { stack }),
    ...(error instanceof InputLostError ? { lostMap: error.lostMap } : {}),
  };
}
