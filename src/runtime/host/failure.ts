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
import { primitiveFieldsOf } from '../support/primitive-fields.js';

export interface Failure {
  readonly name: string;
  readonly message: string;
  readonly stack?: string;
  /** The code of a `ConclaveError` or of a system error, such as `ENOSPC`. */
  readonly code?: string;
  readonly cause?: Failure;
  /** The error's own primitive fields, such as `status`. */
  readonly fields?: Readonly<Record<string, unknown>>;
}

/** Converts any thrown value to plain data. Keeps up to `depth` nested causes. */
export function describeFailure(thrown: unknown, depth = 4): Failure {
  if (!(thrown instanceof Error)) return { name: 'Error', message: messageOf(thrown) };
  const { name, stack, cause } = thrown;
  const message = messageOf(thrown);
  const code = codeOf(thrown);
  const described = ['name', 'message', 'stack', 'cause', code !== undefined && 'code'];
  // A log in JSON could not hold a `bigint` or undefined.
  const fields = primitiveFieldsOf(thrown).filter(([key, value]) => {
    return !described.includes(key) && typeof value !== 'bigint' && value !== undefined;
  });
  return {
    name: String(name),
    message: String(message),
    ...(typeof stack === 'string' && { stack }),
    ...(code !== undefined && { code }),
    ...(fields.length > 0 && { fields: Object.fromEntries(fields) }),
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
  Object.assign(error, failure.fields, { name });
  if (stack !== undefined) error.stack = stack;
  return error;
}

function isErrorCode(code: unknown): code is ErrorCode {
  return typeof code === 'string' && Object.hasOwn(ERROR_CODES, code);
}
