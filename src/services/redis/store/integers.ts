/**
 * Signed 64-bit integers as Redis parses them. Only the canonical form is accepted: no plus sign,
 * leading zeros or whitespace. Safe integers are numbers, and larger ones are bigints.
 */

export type Integer = number | bigint;

export const INT64_MAX = 2n ** 63n - 1n;
export const INT64_MIN = -(2n ** 63n);

const MINUS = 0x2d;
const ZERO = 0x30;
/** A double represents every integer of up to 15 digits exactly. */
const DIGITS_SAFE = 15;
const DIGITS_MAX = 19;

export function isInt64(value: bigint): boolean {
  return value <= INT64_MAX && value >= INT64_MIN;
}

/** Returns undefined if the bytes are not a canonical 64-bit integer. */
export function parseInteger(bytes: Uint8Array): Integer | undefined {
  const isNegative = bytes[0] === MINUS;
  const start = isNegative ? 1 : 0;
  const digits = bytes.length - start;
  if (digits < 1 || digits > DIGITS_MAX) return undefined;
  if (bytes[start] === ZERO) return digits === 1 && !isNegative ? 0 : undefined;
  let value = 0;
  for (let at = start; at < bytes.length; at++) {
    const digit = (bytes[at] as number) - ZERO;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  if (digits <= DIGITS_SAFE) return isNegative ? -value : value;
  const exact = BigInt(String.fromCharCode(...bytes));
  return isInt64(exact) ? smallest(exact) : undefined;
}

/** Returns undefined if the sum overflows 64 bits. */
export function addIntegers(a: Integer, b: Integer): Integer | undefined {
  if (typeof a === 'number' && typeof b === 'number') {
    const sum = a + b;
    if (Number.isSafeInteger(sum)) return sum;
  }
  const sum = BigInt(a) + BigInt(b);
  return isInt64(sum) ? smallest(sum) : undefined;
}

/** Converts to a number if that loses no precision. */
export function smallest(value: bigint): Integer {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}
