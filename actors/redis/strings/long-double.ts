/**
 * Numbers with the precision that Redis computes `INCRBYFLOAT` in: the x87's long double, 64 bits
 * of mantissa, and its decimal text as C's `%.17Lf` writes it. Exact integers do the work, so that
 * every replica comes to the same digits, and to those of Redis.
 */

/** `mantissa * 2^exponent`; the mantissa has at most 64 bits. */
export interface LongDouble {
  readonly mantissa: bigint;
  readonly exponent: number;
}

const MANTISSA_BITS = 64;
/** The exponents of the last bit of the largest and of the smallest number. */
const EXPONENT_MAX = 16_383 - 63;
const EXPONENT_MIN = -16_445;
/** As Redis has room for. */
export const TEXT_LENGTH_MAX = 5 * 1024;
/** A decimal exponent beyond is one of no number, whatever the digits. */
const DECIMAL_EXPONENT_MAX = 20_000;
const FRACTION_DIGITS = 17;

const DECIMAL = /^([+-]?)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;
const HEXADECIMAL = /^([+-]?)0x([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?$/i;
const INFINITE = /^[+-]?inf(?:inity)?$/i;

/** Infinity is a number here; undefined: it is none, or too small or too large for one. */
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

/** Undefined: the sum is too large. */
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

/** Up to 17 digits behind the point, without zeros at their end. */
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

/** The nearest number; undefined: it is too large. */
function rounded(numerator: bigint, denominator: bigint): LongDouble | undefined {
  if (numerator === 0n) return { mantissa: 0n, exponent: 0 };
  let exponent = bitsOf(numerator) - bitsOf(denominator) - MANTISSA_BITS;
  for (;;) {
    exponent = Math.max(exponent, EXPONENT_MIN);
    const mantissa =
      exponent < 0
        ? roundedQuotient(numerator << BigInt(-exponent), denominator)
        : roundedQuotient(numerator, denominator << BigInt(exponent));
    // One bit too many, by the estimate or by the rounding.
    if (mantissa >> BigInt(MANTISSA_BITS) === 0n) {
      return exponent > EXPONENT_MAX ? undefined : { mantissa, exponent };
    }
    exponent++;
  }
}

/** Half goes to even. */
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
