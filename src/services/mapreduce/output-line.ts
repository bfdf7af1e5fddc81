/** Validates keys and values, and quotes them for error messages. */
import { BadOutputError } from './attempt-errors.js';

const QUOTED_UNITS_MAX = 120;

/** Converts a string or number to a string. Other types are not valid as keys or values. */
export function textOrUndefined(value: unknown): string | undefined {
  if (typeof value === 'string') return value;
  return typeof value === 'number' ? `${value}` : undefined;
}

/**
 * Returns the value of an integer, or of a string that spells one. `Number` alone would also turn
 * `null`, a boolean, an array or a blank string into an integer.
 */
export function integerOrUndefined(value: unknown): number | undefined {
  if (typeof value === 'number') return Number.isInteger(value) ? value : undefined;
  const isNumeric = typeof value === 'bigint' || (typeof value === 'string' && value.trim() !== '');
  return isNumeric ? integerOrUndefined(Number(value)) : undefined;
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
