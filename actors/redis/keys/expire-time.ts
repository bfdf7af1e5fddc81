/** The times at which keys expire, as commands give them: in seconds or not, from now on or not. */
import { type Call, isRefusal } from '../call.js';
import { invalidExpireTime } from '../errors.js';
import { addIntegers, INT64_MAX, type Integer, isInt64 } from '../integers.js';
import type { ErrorReply } from '../reply.js';

export interface TimeUnit {
  readonly isSeconds: boolean;
  /** From the time of the command on; otherwise since 1970. */
  readonly isRelative: boolean;
}

export const UNITS = {
  ex: { isSeconds: true, isRelative: true },
  px: { isSeconds: false, isRelative: true },
  exat: { isSeconds: true, isRelative: false },
  pxat: { isSeconds: false, isRelative: false },
} as const satisfies Record<string, TimeUnit>;

/** The time in SET and GETEX, which must be positive. In milliseconds of the log's time. */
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
 * The time in EXPIRE and its like, in Unix milliseconds; undefined: it has more than 64 bits. It
 * must have 64 in milliseconds before anything is added to it: a sum may be back among them, and
 * mean a time that nobody gave.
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
 * As replies have it: what is kept as a double is an integer of 64 bits again. Beyond 2^53 it is
 * off by half a second at most.
 */
export function exactTime(expiresMs: number): Integer {
  if (Number.isSafeInteger(expiresMs)) return expiresMs;
  const time = BigInt(expiresMs);
  return time > INT64_MAX ? INT64_MAX : time;
}
