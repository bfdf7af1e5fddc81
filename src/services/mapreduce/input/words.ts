/**
 * Finds words in UTF-8 bytes. A word is a run of Unicode letters (\p{L}) with their marks, such as
 * Hindi and Thai vowels, combining accents, and the joiners in Persian words (UAX #29, WB4).
 *
 * ASCII text is processed 32 bytes at a time, without a branch per byte. The bytes become a 32-bit
 * mask of letters, and words start and end where adjacent bits differ. A span that contains other
 * characters is decoded one character at a time, and each code point is classified with lazily
 * built tables of 256 entries.
 */

/** The number of bytes per bit mask. The first byte corresponds to the highest bit. */
const SPAN_BYTES = 32;
const FIRST_BIT = 0x80000000 | 0;

/** Masks for four bytes in a word: the bit for lower case, and the bit for non-ASCII. */
const CASE_BITS = 0x20202020;
const HIGH_BITS = 0x80808080 | 0;
/**
 * Adding `FROM_A` to an ASCII byte sets its high bit if the byte is at least `a`. Adding `BEYOND_Z`
 * does so if the byte is above `z`.
 */
const FROM_A = 0x1f1f1f1f;
const BEYOND_Z = 0x05050505;
/** Multiplying by this gathers bits 0, 8, 16 and 24 in the four highest bits, in that order. */
const GATHER = (1 << 31) | (1 << 22) | (1 << 13) | (1 << 4);

/**
 * Returns a 4-bit mask of the letters among four ASCII bytes. The first byte is the highest bit.
 */
function lettersOf(four: number): number {
  const lower = four | CASE_BITS;
  const isLetter = ((lower + FROM_A) ^ (lower + BEYOND_Z)) & HIGH_BITS;
  return Math.imul(isLetter >>> 7, GATHER) >>> 28;
}

const isLetter = /^\p{L}$/u;
const isMark = /^[\p{M}\u200c\u200d]$/u;
const BLOCK_BITS = 8;
/** The classes of code points. Class 0 is not part of any word. */
const LETTER = 1;
/** A mark belongs to the preceding letter. */
const MARK = 2;

/** The classes of the code points, in blocks of 256 that are filled on first use. */
const blocks: (Uint8Array | undefined)[] = new Array(0x110000 >> BLOCK_BITS).fill(undefined);

function fillBlock(number: number): Uint8Array {
  const block = new Uint8Array(256);
  for (let i = 0; i < 256; i++) {
    const character = String.fromCodePoint((number << BLOCK_BITS) | i);
    if (isLetter.test(character)) block[i] = LETTER;
    else if (isMark.test(character)) block[i] = MARK;
  }
  blocks[number] = block;
  return block;
}

/**
 * Calls `found(start, end)` for each word in `bytes`, in order. Invalid UTF-8 is treated like
 * U+FFFD, which is not a letter.
 */
export function forEachWord(bytes: Uint8Array, found: (start: number, end: number) => void): void {
  const { length } = bytes;
  const view = new DataView(bytes.buffer, bytes.byteOffset, length);
  /** The start of the current word, or -1 between words. */
  let start = -1;
  for (let at = 0; at < length;) {
    if (at + SPAN_BYTES <= length) {
      const a = view.getInt32(at, true);
      const b = view.getInt32(at + 4, true);
      const c = view.getInt32(at + 8, true);
      const d = view.getInt32(at + 12, true);
      const e = view.getInt32(at + 16, true);
      const f = view.getInt32(at + 20, true);
      const g = view.getInt32(at + 24, true);
      const h = view.getInt32(at + 28, true);
      if (((a | b | c | d | e | f | g | h) & HIGH_BITS) === 0) {
        const letters =
          (lettersOf(a) << 28) |
          (lettersOf(b) << 24) |
          (lettersOf(c) << 20) |
          (lettersOf(d) << 16) |
          (lettersOf(e) << 12) |
          (lettersOf(f) << 8) |
          (lettersOf(g) << 4) |
          lettersOf(h);
        let edges = letters ^ ((letters >>> 1) | (start < 0 ? 0 : FIRST_BIT));
        while (edges !== 0) {
          const bit = Math.clz32(edges);
          edges ^= FIRST_BIT >>> bit;
          if (start < 0) start = at + bit;
          else {
            found(start, at + bit);
            start = -1;
          }
        }
        at += SPAN_BYTES;
        continue;
      }
    }
    const stop = Math.min(length, at + SPAN_BYTES);
    while (at < stop) {
      const size = letterSize(bytes, at, start >= 0);
      if (size > 0) {
        if (start < 0) start = at;
        at += size;
      } else {
        if (start >= 0) found(start, at);
        start = -1;
        at++;
      }
    }
  }
  if (start >= 0) found(start, length);
}

/**
 * Returns the size in bytes of the character at `at` if it is a letter, or if it is a mark and
 * `isInWord` is set. Otherwise returns 0.
 */
function letterSize(bytes: Uint8Array, at: number, isInWord: boolean): number {
  const lead = bytes[at] as number;
  if (lead < 0x80) {
    const lower = lead | 0x20;
    return lower >= 0x61 && lower <= 0x7a ? 1 : 0;
  }
  return longLetterSize(bytes, at, isInWord);
}

/** Like `letterSize`, for a character whose first byte is at least 0x80. */
function longLetterSize(bytes: Uint8Array, at: number, isInWord: boolean): number {
  const lead = bytes[at] as number;
  if (lead < 0xc2 || lead > 0xf4) return 0;
  const size = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  if (at + size > bytes.length) return 0;
  let codePoint = lead & (0xff >> (size + 1));
  for (let i = at + 1; i < at + size; i++) {
    const next = bytes[i] as number;
    if ((next & 0xc0) !== 0x80) return 0;
    codePoint = (codePoint << 6) | (next & 0x3f);
  }
  const isOverlong = codePoint < (size === 2 ? 0x80 : size === 3 ? 0x800 : 0x10000);
  if (isOverlong || codePoint > 0x10ffff) return 0;
  if (codePoint >= 0xd800 && codePoint <= 0xdfff) return 0;
  const block = blocks[codePoint >> BLOCK_BITS] ?? fillBlock(codePoint >> BLOCK_BITS);
  const kind = block[codePoint & 255];
  return kind === LETTER || (kind === MARK && isInWord) ? size : 0;
}
