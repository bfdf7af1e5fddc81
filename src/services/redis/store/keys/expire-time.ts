/** Converts expiry arguments, which are in seconds or milliseconds, and relative or absolute. */
import { type Call, isRefusal } from '../call.js';
import { invalidExpireTime } from '../errors.js';
import { addIntegers, INT64_MAX, type Integer, isInt64 } from '../integers.js';
import type { ErrorReply } from '../reply.js';

export interface TimeUnit {
  readonly isSeconds: boolean;
  /** True if the time counts from now, false if it is a Unix time. */
  readonly isRelative: boolean;
}

export const UNITS = {
  ex: { isSeconds: true, isRelative: true },
  px: { isSeconds: false, isRelative: true },
  exat: { isSeconds: true, isRelative: false },
  pxat: { isSeconds: false, isRelative: false },
} as const satisfies Record<string, TimeUnit>;

/** Parses the expiry of `SET` or `GETEX`, which must be positive. Returns log time in ms. */
export function futureTime(
  call: Call,
  at: number,
  unit: TimeUnit,
  name: string,
): number | ErrorReply {
  const given = call.integer(at);
  if (isRefusal(given)) return given;
  if (given <= 0) return invalidExpireTime(name);
  const time = timeOf(given, unit, call.unixMs);
  return time === undefined ? invalidExpireTime(name) : Number(time) - call.offsetMs;
}

/**
 * Converts an expiry argument to Unix milliseconds, or returns undefined on 64-bit overflow. The
 * conversion to milliseconds is checked before the addition, which could otherwise hide an
 * overflow.
 */
export function timeOf(given: Integer, unit: TimeUnit, unixMs: number): Integer | undefined {
  const base = unit.isRelative ? unixMs : 0;
  if (typeof given === 'number') {
    const time = (unit.isSeconds ? given * 1000 : given) + base;
    if (Number.isSafeInteger(time)) return time;
  }
  const millis = unit.isSeconds ? BigInt(given) * 1000n : BigInt(given);
  return isInt64(millis) ? addIntegers(millis, BigInt(base)) : undefined;
}

/**
 * Converts a stored expiry time, which is a double, to a 64-bit integer. Above 2^53 the error is at
 * most half a second.
 */
export function exactTime(expiresMs: number): Integer {
  if (Number.isSafeInteger(expiresMs)) return expiresMs;
  const time = BigInt(expiresMs);
  return time > INT64_MAX ? INT64_MAX : time;
}
