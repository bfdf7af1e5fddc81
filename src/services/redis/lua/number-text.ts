/**
 * Formats numbers as C does. A C `long` has 32 bits in the WebAssembly module but 64 in Redis, so
 * larger integers are formatted here.
 */
import type { Lua } from './lua.js';

const PLAIN_MAX = 2 ** 53;
const PLAIN_MAX_14 = 1e14;

/** Formats with `%.17g`, which is lossless. `redis.call` uses this for numeric arguments. */
export function exactText(lua: Lua, format: number, value: number): string {
  if (isPlain(value) && Math.abs(value) < PLAIN_MAX) return String(value);
  lua.pushFunction(format);
  lua.pushText('%.17g');
  lua.pushNumber(value);
  lua.api.lua_call(lua.state, 2, 1);
  const text = lua.text(-1);
  lua.pop();
  return text;
}

/** Formats with `%.14g`, as `tostring` does. */
export function shortText(lua: Lua, value: number): string {
  if (isPlain(value) && Math.abs(value) < PLAIN_MAX_14) return String(value);
  lua.pushNumber(value);
  const text = lua.text(-1);
  lua.pop();
  return text;
}

/** Returns true for any integer except negative zero. */
function isPlain(value: number): boolean {
  return Number.isInteger(value) && !Object.is(value, -0);
}

const TWO_63 = 2n ** 63n;

/** Casts a double to a 64-bit integer as x86-64 does. Out-of-range values become -2^63. */
export function toInteger(value: number, isUnsigned = false): bigint {
  if (Number.isNaN(value)) return -TWO_63;
  const whole = Math.trunc(value);
  if (isUnsigned && whole >= 2 ** 63) return whole < 2 ** 64 ? BigInt(whole) : 0n;
  return Math.abs(whole) >= 2 ** 63 ? -TWO_63 : BigInt(whole);
}

export interface Directive {
  readonly flags: string;
  readonly width: number;
  /** Undefined if the directive has no precision. */
  readonly precision: number | undefined;
  /** One of `d`, `i`, `o`, `u`, `x` and `X`. */
  readonly conversion: string;
}

/** Formats an integer as `printf` does. */
export function printInteger(value: number, directive: Directive): string {
  const { flags, width, precision, conversion } = directive;
  const isSigned = conversion === 'd' || conversion === 'i';
  const integer = toInteger(value, !isSigned);
  const magnitude = isSigned ? abs(integer) : BigInt.asUintN(64, integer);
  let digits = magnitude.toString(RADIX[conversion] ?? 10).padStart(precision ?? 0, '0');
  if (flags.includes('#') && magnitude !== 0n) digits = (PREFIX[conversion] ?? '') + digits;
  if (conversion === 'X') digits = digits.toUpperCase();
  const sign = isSigned ? signOf(integer, flags) : '';
  if (flags.includes('-')) return (sign + digits).padEnd(width);
  if (flags.includes('0') && precision === undefined) {
    return sign + digits.padStart(width - sign.length, '0');
  }
  return (sign + digits).padStart(width);
}

const RADIX: Readonly<Record<string, number>> = { o: 8, x: 16, X: 16 };
const PREFIX: Readonly<Record<string, string>> = { o: '0', x: '0x', X: '0x' };

function abs(value: bigint): bigint {
  return value < 0n ? -value : value;
}

function signOf(value: bigint, flags: string): string {
  if (value < 0n) return '-';
  if (flags.includes('+')) return '+';
  return flags.includes(' ') ? ' ' : '';
}
