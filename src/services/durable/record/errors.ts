/**
 * An error is stored as in a system of actors: with its name, message, stack, `cause` and primitive
 * fields, and with the nearest built-in class. A class in `constants` keeps its errors whole.
 */
import { types } from 'node:util';
import { decodeStructured, encodeStructured } from '../../../runtime/structured/structured.js';
import { ADDRESS } from './address.js';
import type { Class, Constants } from './constants.js';

/** The built-in error classes. `Error` is last, because the others extend it. */
export const ERRORS: readonly Class[] = [
  ...[AggregateError, DOMException, EvalError, RangeError, ReferenceError, SyntaxError],
  ...[TypeError, URIError, Error],
];

/** Each error keeps about this many bytes if its record would otherwise be too large. */
export const SHORT_ERROR_BYTES = 64 * 1024;

/** The copies and the restored errors. One from before cluster version 7 keeps all its fields. */
export const storedErrors = new WeakSet<Error>();

export function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

export function builtInOf(error: Error): Class | undefined {
  return ERRORS.find((it) => Object.prototype.isPrototypeOf.call(it.prototype, error));
}

/** The name of the error's class in `constants`, unless that class is built in. */
export function listedNameOf(error: Error, constants: Constants): string | undefined {
  const isBuiltIn = ERRORS.some((it) => it.name === error.constructor?.name);
  return isBuiltIn ? undefined : constants.nameOf(error.constructor);
}

/** Whether the error would differ after a restore, so that `copyOfError` must replace it. */
export function needsCopyOfError(error: Error, constants: Constants): boolean {
  if (storedErrors.has(error) || constants.nameOf(error) !== undefined) return false;
  return listedNameOf(error, constants) === undefined;
}

export function copyOfError(error: Error, constants: Constants, errorBytesMax = Infinity): Error {
  const options = { isStrict: false, keepsBuffers: true, depthMax: 1000, errorBytesMax };
  const visited = new Set<Error>();
  /** Puts the causes back that need no copy, and keeps the built-in classes that decoding loses. */
  const relink = (original: unknown, copy: unknown): unknown => {
    if (!isError(original) || !isError(copy)) return copy;
    if (!needsCopyOfError(original, constants)) return original;
    if (visited.has(copy)) return copy;
    visited.add(copy);
    if (Object.hasOwn(copy, 'cause')) copy.cause = relink(original.cause, copy.cause);
    if (original instanceof DOMException) {
      const exception = new DOMException(original.message, original.name);
      storedErrors.add(exception);
      return Object.defineProperties(exception, Object.getOwnPropertyDescriptors(copy));
    }
    const aggregate = copy as AggregateError;
    if (!(original instanceof AggregateError && Array.isArray(aggregate.errors))) return copy;
    aggregate.errors = aggregate.errors.map((it, at) => relink(original.errors[at], it));
    return Object.setPrototypeOf(copy, AggregateError.prototype);
  };
  return relink(error, decodeStructured(encodeStructured(error, options), storedErrors)) as Error;
}

/**
 * Whether a step has added an error that needs a copy. The search skips each part that is the same
 * object as `before`, so it costs much less than saving the value.
 */
export function addsError(value: unknown, before: unknown, constants: Constants): boolean {
  const seen = new Set<object>();
  const search = (now: unknown, earlier: unknown): boolean => {
    if (now === earlier || typeof now !== 'object' || now === null || seen.has(now)) return false;
    if (ADDRESS in now || ArrayBuffer.isView(now) || constants.nameOf(now)) return false;
    if (isError(now) && needsCopyOfError(now, constants)) return true;
    seen.add(now);
    const old = Object(earlier);
    if (Array.isArray(now)) return now.some((it, at) => search(it, old[at]));
    if (types.isSet(now)) return [...now].some((it) => search(it, old.has?.(it) && it));
    if (types.isMap(now)) return [...now].some(([key, it]) => search(it, old.get?.(key)));
    return Object.keys(now).some((key) => search((now as typeof old)[key], old[key]));
  };
  return search(value, before);
}
