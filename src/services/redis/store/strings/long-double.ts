/**
 * Emulates the x87 `long double` (64-bit mantissa) that Redis uses for `INCRBYFLOAT`, and its
 * `%.17Lf` formatting. The arithmetic uses bigints, so every replica produces the same digits as
 * Redis on x86-64.
 */

/** `mantissa * 2^exponent`; the mantissa has at most 64 bits. */
export interface LongDouble {
  readonly mantissa: bigint;
  readonly exponent: number;
}

const MANTISSA_BITS = 64;
/** The exponent of the lowest mantissa bit, for the largest and for the smallest number. */
const EXPONENT_MAX = 16_383 - 63;
const EXPONENT_MIN = -16_445;
/** The size of Redis's buffer for the text of a number. */
export const TEXT_LENGTH_MAX = 5 * 1024;
/** Beyond this exponent a number is out of range, whatever its digits are. */
const DECIMAL_EXPONENT_MAX = 20_000;
const FRACTION_DIGITS = 17;

const DECIMAL = /^([+-]?)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;
const HEXADECIMAL = /^([+-]?)0x([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?$/i;
const INFINITE = /^[+-]?inf(?:inity)?$/i;

/** Parses a number, including infinity. Returns undefined if it is invalid or out of range. */
export function parseLongDouble(text: string): LongDouble | 'infinite' | undefined {
  if (text.length === 0 || text.length >= TEXT_LENGTH_MAX) return undefined;
  if (INFINITE.test(text)) return 'infinite';
  const hexadecimal = HEXADECIMAL.exec(text);
  const [, sign = '', whole = '', fraction = '', power = '0'] =
    hexadecimal ?? DECIMAL.exec(text) ?? [];
  if (whole === '' && fraction === '') return undefined;
  const digits = BigInt(`${hexadecimal ? '0x' : ''}${whole}${fraction}`);
  if (digits === 0n) return { mantissa: 0n, exponent: 0 };
  const shift = hexadecimal ? 4 * fraction.length : fraction.length;
  const exponent = Number(power) - shift;
  if (Math.abs(exponent) > DECIMAL_EXPONENT_MAX) return undefined;
  const value = hexadecimal
    ? rounded(digits << BigInt(Math.max(0, exponent)), 1n << BigInt(Math.max(0, -exponent)))
    : rounded(digits * 10n ** BigInt(Math.max(0, exponent)), 10n ** BigInt(Math.max(0, -exponent)));
  if (value === undefined || value.mantissa === 0n) return undefined;
  return sign === '-' ? { ...value, mantissa: -value.mantissa } : value;
}

/** An upper bound on the digits of a number when it is written without an exponent. */
export function digitsOf(text: string): number {
  const [, power = '0'] = /[ep][+-]?(\d+)$/i.exec(text) ?? [];
  return text.length + Math.min(Number(power), DECIMAL_EXPONENT_MAX);
}

/** Returns undefined if the sum overflows. */
export function addLongDoubles(a: LongDouble, b: LongDouble): LongDouble | undefined {
  const exponent = Math.min(a.exponent, b.exponent);
  const sum =
    (a.mantissa << BigInt(a.exponent - exponent)) + (b.mantissa << BigInt(b.exponent - exponent));
  const isNegative = sum < 0n;
  const size = isNegative ? -sum : sum;
  const value =
    exponent < 0 ? rounded(size, 1n << BigInt(-exponent)) : rounded(size << BigInt(exponent), 1n);
  if (value === undefined || !isNegative) return value;
  return { ...value, mantissa: -value.mantissa };
}

/** Formats with up to 17 decimal places and no trailing zeros. */
export function formatLongDouble({ mantissa, exponent }: LongDouble): string {
  const isNegative = mantissa < 0n;
  const scaled = (isNegative ? -mantissa : mantissa) * 10n ** BigInt(FRACTION_DIGITS);
  const integer =
    exponent < 0 ? roundedQuotient(scaled, 1n << BigInt(-exponent)) : scaled << BigInt(exponent);
  const digits = integer.toString().padStart(FRACTION_DIGITS + 1, '0');
  const whole = digits.slice(0, -FRACTION_DIGITS);
  const fraction = digits.slice(-FRACTION_DIGITS).replace(/0+$/, '');
  const text = fraction === '' ? whole : `${whole}.${fraction}`;
  return isNegative && text !== '0' ? `-${text}` : text;
}

/** Rounds a fraction to the nearest long double. Returns undefined on overflow. */
function rounded(numerator: bigint, denominator: bigint): LongDouble | undefined {
  if (numerator === 0n) return { mantissa: 0n, exponent: 0 };
  let exponent = bitsOf(numerator) - bitsOf(denominator) - MANTISSA_BITS;
  for (;;) {
    exponent = Math.max(exponent, EXPONENT_MIN);
    const mantissa =
      exponent < 0
        ? roundedQuotient(numerator << BigInt(-exponent), denominator)
        : roundedQuotient(numerator, denominator << BigInt(exponent));
    // The estimate or the rounding may yield one bit too many. If so, retry with the next exponent.
    if (mantissa >> BigInt(MANTISSA_BITS) === 0n) {
      return exponent > EXPONENT_MAX ? undefined : { mantissa, exponent };
    }
    exponent++;
  }
}

/** Divides, rounding half to even. */
function roundedQuotient(numerator: bigint, denominator: bigint): bigint {
  const quotient = numerator / denominator;
  const twice = 2n * (numerator % denominator);
  const isUp = twice > denominator || (twice === denominator && quotient % 2n === 1n);
  return isUp ? quotient + 1n : quotient;
}

function bitsOf(value: bigint): number {
  const digits = value.toString(16);
  return 4 * digits.length - Math.clz32(Number.parseInt(digits[0] as string, 16)) + 28;
}
