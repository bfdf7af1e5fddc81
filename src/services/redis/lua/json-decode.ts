/**
 * `cjson.decode`: parses JSON into Lua values. It follows lua-cjson 2.1, including its error texts
 * and its extensions: hexadecimal numbers, `inf` and `nan`.
 */
import type { JsonSettings } from './json-settings.js';
import type { Lua } from './lua.js';

/** These token names appear in error messages. */
type Token =
  | 'T_OBJ_BEGIN'
  | 'T_OBJ_END'
  | 'T_ARR_BEGIN'
  | 'T_ARR_END'
  | 'T_STRING'
  | 'T_NUMBER'
  | 'T_BOOLEAN'
  | 'T_NULL'
  | 'T_COLON'
  | 'T_COMMA'
  | 'T_END'
  | 'T_ERROR';

const PUNCTUATION: Readonly<Record<string, Token>> = {
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  ',': 'T_COMMA',
  ':': 'T_COLON',
};
const WORDS: readonly (readonly [string, Token])[] = [
  ['true', 'T_BOOLEAN'],
  ['false', 'T_BOOLEAN'],
  ['null', 'T_NULL'],
];
const ESCAPES: Readonly<Record<string, string>> = {
  '"': '"',
  '\\': '\\',
  '/': '/',
  b: '\b',
  t: '\t',
  n: '\n',
  f: '\f',
  r: '\r',
};

const STEPS_OF_VALUE = 50;

const HEXADECIMAL = /^[0-9a-fA-F]{4}$/;

/** Sticky regular expressions. The decoder sets `lastIndex` before each use. */
function patterns() {
  return {
    blank: /[ \t\n\r]*/y,
    plainString: /"([^"\\\0]*)"/y,
    number: /-?(?:0[xX][0-9a-fA-F]+|(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?|inf(?:inity)?|nan)/iy,
  };
}

export class JsonDecoder {
  readonly #lua: Lua;
  readonly #settings: JsonSettings;
  readonly #text: string;
  readonly #patterns = patterns();
  #at = 0;
  #depth = 0;
  #token: Token = 'T_END';
  #tokenAt = 0;
  /** The value of a string token, or the message of an error token. */
  #string = '';
  #number = 0;

  constructor(lua: Lua, settings: JsonSettings, text: string) {
    this.#lua = lua;
    this.#settings = settings;
    this.#text = text;
  }

  /** Decodes the text and pushes the value onto the Lua stack. */
  decode(): void {
    this.#lua.charge(this.#text.length);
    this.#next();
    this.#value();
    this.#next();
    if (this.#token !== 'T_END') this.#expected('the end');
  }

  // ---- values

  #value(): void {
    const lua = this.#lua;
    lua.charge(STEPS_OF_VALUE);
    switch (this.#token) {
      case 'T_STRING':
        lua.pushText(this.#string);
        break;
      case 'T_NUMBER':
        lua.pushNumber(this.#number);
        break;
      case 'T_BOOLEAN':
        lua.pushBoolean(this.#number === 1);
        break;
      case 'T_NULL':
        lua.api.lua_pushlightuserdata(lua.state, 0);
        break;
      case 'T_OBJ_BEGIN':
        this.#object();
        break;
      case 'T_ARR_BEGIN':
        this.#array();
        break;
      default:
        this.#expected('value');
        break;
    }
  }

  #object(): void {
    const lua = this.#lua;
    this.#descend(3);
    lua.api.lua_createtable(lua.state, 0, 0);
    this.#next();
    while (this.#token !== 'T_OBJ_END') {
      if (this.#token !== 'T_STRING') this.#expected('object key string');
      lua.pushText(this.#string);
      this.#next();
      if (!this.#is('T_COLON')) this.#expected('colon');
      this.#next();
      this.#value();
      lua.api.lua_rawset(lua.state, -3);
      if (this.#isLast('T_OBJ_END', 'comma or object end')) break;
    }
    this.#depth--;
  }

  #array(): void {
    const lua = this.#lua;
    this.#descend(2);
    lua.api.lua_createtable(lua.state, 0, 0);
    this.#next();
    for (let index = 1; this.#token !== 'T_ARR_END'; index++) {
      this.#value();
      lua.api.lua_rawseti(lua.state, -2, index);
      if (this.#isLast('T_ARR_END', 'comma or array end')) break;
    }
    this.#depth--;
  }

  /** Returns true at the closing bracket. Otherwise consumes a comma, which an item must follow. */
  #isLast(end: Token, expected: string): boolean {
    this.#next();
    if (this.#is(end)) return true;
    if (!this.#is('T_COMMA')) this.#expected(expected);
    this.#next();
    if (this.#is(end)) this.#expected(end === 'T_OBJ_END' ? 'object key string' : 'value');
    return false;
  }

  /**
   * Compares the current token. This is a method because TypeScript would narrow the type after an
   * inline comparison, and would keep that narrowing even after `#next` changes the token.
   */
  #is(token: Token): boolean {
    return this.#token === token;
  }

  #descend(room: number): void {
    this.#depth++;
    if (this.#depth <= this.#settings.decodeDepthMax && this.#lua.hasRoom(room)) return;
    const where = `(${this.#depth}) at character ${this.#at}`;
    this.#lua.fail(`Found too many nested data structures ${where}`);
  }

  #expected(what: string): never {
    const found = this.#token === 'T_ERROR' ? this.#string : this.#token;
    const where = `at character ${this.#tokenAt + 1}`;
    return this.#lua.fail(`Expected ${what} but found ${found} ${where}`);
  }

  // ---- tokens

  #next(): void {
    const text = this.#text;
    const { blank, plainString } = this.#patterns;
    blank.lastIndex = this.#at;
    blank.test(text);
    this.#at = blank.lastIndex;
    this.#tokenAt = this.#at;
    const letter = text[this.#at] ?? '\0';
    const punctuation = PUNCTUATION[letter];
    if (letter === '\0') this.#token = 'T_END';
    else if (punctuation !== undefined) {
      this.#token = punctuation;
      this.#at++;
    } else if (letter === '"') {
      plainString.lastIndex = this.#at;
      const found = plainString.exec(text);
      if (found === null) this.#escapedString();
      else this.#stringEnds(found[1] as string, plainString.lastIndex);
    } else if (!this.#isWord() && !this.#isNumber(letter)) this.#wrong('invalid token');
  }

  #wrong(what: string, at = this.#at): void {
    this.#token = 'T_ERROR';
    this.#string = what;
    this.#tokenAt = at;
  }

  #stringEnds(value: string, end: number): void {
    this.#token = 'T_STRING';
    this.#string = value;
    this.#at = end;
  }

  #isWord(): boolean {
    const found = WORDS.find(([word]) => this.#text.startsWith(word, this.#at));
    if (found === undefined) return false;
    [, this.#token] = found;
    this.#number = found[0] === 'true' ? 1 : 0;
    this.#at += found[0].length;
    return true;
  }

  #isNumber(first: string): boolean {
    if (!/[-+0-9iIn]/i.test(first)) return false;
    const { number } = this.#patterns;
    number.lastIndex = this.#at + (first === '+' ? 1 : 0);
    const found = number.exec(this.#text)?.[0].toLowerCase();
    const isOdd = /^-?(0x|0\d|inf|nan)/.test(found ?? '');
    if (found === undefined || (isOdd && this.#settings.decodeInvalid === 'off')) {
      this.#wrong(/[-+0-9]/.test(first) ? 'invalid number' : 'invalid token');
      return true;
    }
    this.#at = number.lastIndex;
    this.#token = 'T_NUMBER';
    this.#number = numberOf(found);
    return true;
  }

  #escapedString(): void {
    const text = this.#text;
    let value = '';
    let at = this.#at + 1;
    for (;;) {
      const letter = text[at] ?? '\0';
      if (letter === '"') break;
      if (letter === '\0') {
        this.#wrong('unexpected end of string', at);
        return;
      }
      if (letter !== '\\') {
        value += letter;
        at++;
        continue;
      }
      const isUnicode = text[at + 1] === 'u';
      const [decoded, length] = isUnicode ? this.#unicode(at) : [ESCAPES[text[at + 1] ?? ''], 2];
      if (decoded === undefined) {
        this.#wrong(isUnicode ? 'invalid unicode escape code' : 'invalid escape code', at);
        return;
      }
      value += decoded;
      at += length;
    }
    this.#stringEnds(value, at + 1);
  }

  /** Decodes `\uXXXX` or a surrogate pair. Returns the UTF-8 bytes and the length consumed. */
  #unicode(at: number): readonly [string | undefined, number] {
    const high = this.#unit(at);
    if (high === undefined) return [undefined, 0];
    if ((high & 0xf800) !== 0xd800) return [utf8(high), 6];
    const low = (high & 0x400) === 0 ? this.#unit(at + 6) : undefined;
    if (low === undefined || (low & 0xfc00) !== 0xdc00) return [undefined, 0];
    return [utf8((((high & 0x3ff) << 10) | (low & 0x3ff)) + 0x1_0000), 12];
  }

  #unit(at: number): number | undefined {
    const digits = this.#text.slice(at + 2, at + 6);
    const isUnit = this.#text.startsWith('\\u', at) && HEXADECIMAL.test(digits);
    return isUnit ? Number.parseInt(digits, 16) : undefined;
  }
}

function numberOf(found: string): number {
  const sign = found.startsWith('-') ? -1 : 1;
  const size = sign < 0 ? found.slice(1) : found;
  if (size.startsWith('i')) return sign * Number.POSITIVE_INFINITY;
  return size === 'nan' ? Number.NaN : sign * Number(size);
}

/** Encodes a code point as UTF-8, with one character per byte. */
function utf8(code: number): string {
  const rest = (shift: number): number => 0x80 | ((code >> shift) & 0x3f);
  if (code < 0x80) return String.fromCharCode(code);
  if (code < 0x800) return String.fromCharCode(0xc0 | (code >> 6), rest(0));
  if (code < 0x1_0000) return String.fromCharCode(0xe0 | (code >> 12), rest(6), rest(0));
  return String.fromCharCode(0xf0 | (code >> 18), rest(12), rest(6), rest(0));
}
