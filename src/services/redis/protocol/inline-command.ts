/**
 * Parses inline commands: space-separated arguments, as typed into telnet. Quoting follows Redis.
 * Double quotes support the escapes \n \r \t \b \a and \xHH, and a backslash before any other
 * character yields that character. Single quotes support only \'.
 */

const NUL = 0;
const SPACE = 0x20;
const TAB = 0x09;
const CR = 0x0d;
const LF = 0x0a;
const DOUBLE = 0x22;
const SINGLE = 0x27;
const BACKSLASH = 0x5c;
const LOWER_X = 0x78;

const ESCAPES: ReadonlyMap<number, number> = new Map(
  [
    ['n', 10],
    ['r', 13],
    ['t', 9],
    ['b', 8],
    ['a', 7],
  ].map(([letter, byte]) => [String(letter).charCodeAt(0), byte as number]),
);

/** Splits a line into arguments, up to the first NUL. Returns undefined for unbalanced quotes. */
export function splitInline(given: Uint8Array): Uint8Array[] | undefined {
  const nul = given.indexOf(NUL);
  const line = nul < 0 ? given : given.subarray(0, nul);
  const words: Uint8Array[] = [];
  let at = 0;
  for (;;) {
    while (at < line.byteLength && isSpace(line[at] as number)) at++;
    if (at === line.byteLength) return words;
    const word = new Word(line, at);
    const end = word.read();
    if (end === undefined) return undefined;
    words.push(Uint8Array.from(word.bytes));
    at = end;
  }
}

/** Equivalent to C's `isspace`. */
function isSpace(byte: number): boolean {
  return byte === SPACE || (byte >= TAB && byte <= CR);
}

function endsWord(byte: number): boolean {
  return byte === SPACE || byte === TAB || byte === CR || byte === LF;
}

class Word {
  readonly bytes: number[] = [];
  readonly #line: Uint8Array;
  #at: number;

  constructor(line: Uint8Array, at: number) {
    this.#line = line;
    this.#at = at;
  }

  /** Reads the word and returns its end offset, or undefined if its quoting is invalid. */
  read(): number | undefined {
    const line = this.#line;
    while (this.#at < line.byteLength) {
      const byte = line[this.#at] as number;
      if (endsWord(byte)) break;
      this.#at++;
      if (byte !== DOUBLE && byte !== SINGLE) this.bytes.push(byte);
      else return this.#quoted(byte) ? this.#at : undefined;
    }
    return this.#at;
  }

  /** Reads up to the closing quote. Returns false if it is missing or does not end the word. */
  #quoted(quote: number): boolean {
    const line = this.#line;
    while (this.#at < line.byteLength) {
      const byte = line[this.#at++] as number;
      if (byte === quote) return this.#at === line.byteLength || isSpace(line[this.#at] as number);
      if (byte !== BACKSLASH) this.bytes.push(byte);
      else this.#escaped(quote);
    }
    return false;
  }

  #escaped(quote: number): void {
    const next = this.#line[this.#at];
    if (quote === SINGLE) {
      if (next === SINGLE) this.#at++;
      this.bytes.push(next === SINGLE ? SINGLE : BACKSLASH);
      return;
    }
    const high = hexDigit(this.#line[this.#at + 1]);
    const low = hexDigit(this.#line[this.#at + 2]);
    if (next === LOWER_X && high !== undefined && low !== undefined) {
      this.bytes.push(16 * high + low);
      this.#at += 3;
    } else if (next === undefined) this.bytes.push(BACKSLASH);
    else {
      this.bytes.push(ESCAPES.get(next) ?? next);
      this.#at++;
    }
  }
}

function hexDigit(byte: number | undefined): number | undefined {
  if (byte === undefined) return undefined;
  const value = Number.parseInt(String.fromCharCode(byte), 16);
  return Number.isNaN(value) ? undefined : value;
}
