/**
 * Redis's glob patterns, matched on bytes: `*`, `?`, `[a-z]`, `[^…]` and backslash escapes. The
 * matcher backtracks only to the last star, so it takes O(pattern length × text length).
 */
import { type Charge, STEPS_OF_MATCH } from './work.js';

const STAR = 0x2a;
const QUESTION = 0x3f;
const OPEN = 0x5b;
const CLOSE = 0x5d;
const CARET = 0x5e;
const BACKSLASH = 0x5c;
const HYPHEN = 0x2d;

/** Returns true if the pattern is exactly `*`. */
export function isEverything(pattern: Uint8Array): boolean {
  return pattern.length === 1 && pattern[0] === STAR;
}

/** The number of pattern bytes that the matcher compares between two charges. */
const UNCHARGED_MAX = 4096;

export function matches(pattern: Uint8Array, text: Uint8Array, charge?: Charge): boolean {
  let compared = 0;
  let at = 0;
  let textAt = 0;
  /** The backtracking point: the pattern offset after the last star, and its text offset. */
  let starEnd = -1;
  let covered = 0;
  // As in Redis, only an empty pattern matches an empty text.
  if (text.length === 0) return pattern.length === 0;
  while (textAt < text.length) {
    if (pattern[at] === STAR) {
      compared++;
      if (++at === pattern.length) break;
      starEnd = at;
      covered = textAt;
      continue;
    }
    const next = at < pattern.length ? matchOne(pattern, at, text[textAt] as number) : ~(at + 1);
    compared += (next >= 0 ? next : ~next) - at;
    if (compared > UNCHARGED_MAX) {
      charge?.(STEPS_OF_MATCH * compared);
      compared = 0;
    }
    if (next >= 0) {
      at = next;
      textAt++;
    } else if (starEnd >= 0) {
      covered++;
      textAt = covered;
      at = starEnd;
    } else {
      charge?.(STEPS_OF_MATCH * compared);
      return false;
    }
  }
  for (; pattern[at] === STAR; at++) compared++;
  charge?.(STEPS_OF_MATCH * compared);
  return at === pattern.length;
}

/**
 * Matches one pattern element against a byte. Returns the offset after the element, or its bitwise
 * complement if the byte does not match.
 */
function matchOne(pattern: Uint8Array, at: number, byte: number): number {
  const part = pattern[at] as number;
  if (part === QUESTION) return at + 1;
  if (part === OPEN) return matchClass(pattern, at + 1, byte);
  const isEscaped = part === BACKSLASH && at + 1 < pattern.length;
  const literal = isEscaped ? at + 1 : at;
  return pattern[literal] === byte ? literal + 1 : ~(literal + 1);
}

/** Ranges compare signed bytes, because Redis uses C's `char`, which is signed on x86-64. */
function signed(byte: number): number {
  return (byte << 24) >> 24;
}

function matchClass(pattern: Uint8Array, start: number, byte: number): number {
  const isNegated = pattern[start] === CARET;
  const end = pattern.length;
  let at = isNegated ? start + 1 : start;
  let isIn = false;
  // An unclosed class extends to the end of the pattern.
  while (at < end && pattern[at] !== CLOSE) {
    if (pattern[at] === BACKSLASH && at + 1 < end) {
      if (pattern[at + 1] === byte) isIn = true;
      at += 2;
    } else if (at + 2 < end && pattern[at + 1] === HYPHEN) {
      const [from, to] = [signed(pattern[at] as number), signed(pattern[at + 2] as number)];
      const it = signed(byte);
      if (it >= Math.min(from, to) && it <= Math.max(from, to)) isIn = true;
      at += 3;
    } else {
      if (pattern[at] === byte) isIn = true;
      at++;
    }
  }
  const next = Math.min(at + 1, end);
  return isIn === isNegated ? ~next : next;
}
