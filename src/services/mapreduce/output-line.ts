/** Validates keys and values, and quotes them for error messages. */
import { BadOutputError } from './attempt-errors.js';

const QUOTED_UNITS_MAX = 120;
const DECIMAL = /^[+-]?(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;

/** Converts a string or number to a string. Other types are not valid as keys or values. */
export function textOrUndefined(value: unknown): string | undefined {
  if (typeof value === 'string') return value;
  return typeof value === 'number' ? `${value}` : undefined;
}

/**
 * Returns the value of an integer, or of a string that spells one in decimal. `Number` alone would
 * also accept `null`, a boolean, an array, a blank string or '0x10', and round '1e-400' to 0.
 */
export function integerOrUndefined(value: unknown): number | undefined {
  if (typeof value === 'number') return Number.isInteger(value) ? value : undefined;
  if (typeof value !== 'string' && typeof value !== 'bigint') return undefined;
  const number = Number(value);
  if (!Number.isSafeInteger(number)) return undefined;
  // The comparison spares a plain count, such as '1', the regular expression.
  const isExact = typeof value === 'bigint' || `${number}` === value || spellsInteger(value);
  return isExact ? number : undefined;
}

/** Whether the text is a decimal number that has only zeros after its point, as '1.50e1' has. */
function spellsInteger(text: string): boolean {
  const match = DECIMAL.exec(text.trim());
  if (match === null) return false;
  const [, whole = '', fraction = '', exponent = '0'] = match;
  const point = Math.max(0, whole.length + Number(exponent));
  return !/[1-9]/.test((whole + fraction).slice(point));
}

/** Completes the phrase "a value that is …". */
export function describeType(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'an array' : `of type ${typeof value}`;
}

/** Rejects a lone surrogate. UTF-8 would store it as U+FFFD, which can merge different keys. */
export function requireUnicode(text: string, what: 'key' | 'value', ofKey?: string): string {
  if (text.isWellFormed()) return text;
  const owner = ofKey === undefined ? '' : ` of the key ${quoted(ofKey)}`;
  throw new BadOutputError(
    `the ${what} ${quoted(text)}${owner} contains a lone surrogate (half of a character), which ` +
      'UTF-8 cannot encode; cut strings by code point, as [...text] does, or call toWellFormed()',
  );
}

/** Rejects a non-empty range of valid UTF-8 that starts or ends inside a character. */
export function requireWholeCharacters(bytes: Uint8Array, start: number, end: number): void {
  if (start === end || !(isContinuation(bytes[start]) || isContinuation(bytes[end]))) return;
  const key = new TextDecoder().decode(bytes.subarray(start, end));
  throw new BadOutputError(
    `the key ${quoted(key)} is not valid UTF-8, because ` +
      `emit(${start}, ${end}) cuts through a character; emit ranges of whole characters`,
  );
}

function isContinuation(byte = 0): boolean {
  return (byte & 0xc0) === 0x80;
}

/** Rejects what a line of text output cannot hold: a line feed or a lone surrogate. */
export function requireText(text: string, what: 'key' | 'value', ofKey?: string): string {
  if (!text.includes('\n')) return requireUnicode(text, what, ofKey);
  const owner = ofKey === undefined ? '' : ` of the key ${quoted(ofKey)}`;
  throw new BadOutputError(
    `the ${what} ${quoted(text)}${owner} contains a line feed, which a line of text output ` +
      'cannot hold; use --format jsonl or values, or remove it in the app',
  );
}

/** Quotes a string as JSON, which shows invisible characters. Long strings are truncated. */
export function quoted(text: string): string {
  const isLong = text.length > QUOTED_UNITS_MAX;
  return JSON.stringify(isLong ? `${text.slice(0, QUOTED_UNITS_MAX)}…` : text);
}
