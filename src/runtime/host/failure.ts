/**
 * Converts an actor's error to plain data that can be sent between threads. Structured cloning
 * would lose the error's class and code, and throws on values that it cannot clone.
 */
import {
  ConclaveError,
  codeOf,
  ERROR_CODES,
  type ErrorCode,
  messageOf,
} from '../support/errors.js';

export interface Failure {
  readonly name: string;
  readonly message: string;
  readonly stack?: string;
  /** The code of a `ConclaveError` or of a system error, such as `ENOSPC`. */
  readonly code?: string;
  readonly cause?: Failure;
}

/** Converts any thrown value to plain data. Keeps up to `depth` nested causes. */
export function describeFailure(thrown: unknown, depth = 4): Failure {
  if (!(thrown instanceof Error)) return { name: 'Error', message: messageOf(thrown) };
  const { name, stack, cause } = thrown;
  const message = messageOf(thrown);
  const code = codeOf(thrown);
  return {
    name: String(name),
    message: String(message),
    ...(typeof stack === 'string' && { stack }),
    ...(code !== undefined && { code }),
    ...(cause !== undefined && depth > 0 && { cause: describeFailure(cause, depth - 1) }),
  };
}

/** Rebuilds the error: a `ConclaveError` if it was one, or else an `Error` with the same name. */
export function failureError(failure: Failure): Error {
  const { name, message, stack, code } = failure;
  const options = failure.cause === undefined ? {} : { cause: failureError(failure.cause) };
  const error = isErrorCode(code)
    ? new ConclaveError(code, message, options)
    : Object.assign(new Error(message, options), code !== undefined && { code });
  error.name = name;
  if (stack !== undefined) error.stack = stack;
  return error;
}

function isErrorCode(code: unknown): code is ErrorCode {
  return typeof code === 'string' && Object.hasOwn(ERROR_CODES, code);
}
