/**
 * The `struct` library (version 0.2, by Roberto Ierusalimschy): packs values in the layout of C
 * structs, with the type sizes of x86-64.
 */
import type { Lua } from './lua.js';
import { toInteger } from './number-text.js';

/** The sizes of the fixed-size format options. */
const SIZES: Readonly<Record<string, number>> = {
  ...{ b: 1, B: 1, h: 2, H: 2, l: 8, L: 8, T: 8 },
  ...{ f: 4, d: 8, x: 1 },
};
const OPTIONS = 'bBhHlLTfdxciIs';
const STEPS_OF_ITEM = 150;
const INTEGER_BYTES_MAX = 32;
const NUMBER_MAX = 2 ** 31 - 1;
const ALIGNMENT = 8;

/** One item of a format string. */
interface Item {
  readonly option: string;
  /** 0 for a string whose length is not given in the format. */
  readonly sizeBytes: number;
  readonly isLittle: boolean;
  /** The number of alignment bytes before the item. */
  readonly padding: number;
}

/** Parses a format incrementally, because padding depends on the actual lengths of strings. */
class Format {
  readonly #lua: Lua;
  readonly #text: string;
  #at = 0;
  #isLittle = true;
  #alignment = 1;
  /** The current offset in the packed data. */
  position = 0;

  constructor(lua: Lua) {
    lua.api.luaL_checklstring(lua.state, 1, 0);
    this.#lua = lua;
    this.#text = lua.text(1);
  }

  next(): Item | undefined {
    for (;;) {
      const option = this.#text[this.#at++] ?? '\0';
      if (option === '\0') return undefined;
      if (OPTIONS.includes(option)) return this.#item(option);
      this.#control(option);
    }
  }

  #item(option: string): Item {
    const sizeBytes = this.#sizeOf(option);
    const padding = option === 'c' ? 0 : this.#paddingFor(sizeBytes);
    this.position += padding;
    return { option, sizeBytes, isLittle: this.#isLittle, padding };
  }

  #sizeOf(option: string): number {
    if (option === 'c') return this.#number(1);
    if (option !== 'i' && option !== 'I') return SIZES[option] ?? 0;
    const sizeBytes = this.#number(4);
    if (sizeBytes <= INTEGER_BYTES_MAX) return sizeBytes;
    const words = `integral size ${sizeBytes} is larger than limit of ${INTEGER_BYTES_MAX}`;
    return this.#lua.fail(words);
  }

  #paddingFor(sizeBytes: number): number {
    if (sizeBytes === 0) return 0;
    const unit = Math.min(sizeBytes, this.#alignment);
    return (unit - (this.position & (unit - 1))) & (unit - 1);
  }

  #number(otherwise: number): number {
    const digits = /^\d+/.exec(this.#text.slice(this.#at, this.#at + 20))?.[0];
    if (digits === undefined) return otherwise;
    this.#at += digits.length;
    const value = Number(digits);
    return value > NUMBER_MAX ? this.#lua.fail('integral size overflow') : value;
  }

  #control(option: string): void {
    if (option === ' ') return;
    if (option === '<' || option === '>') this.#isLittle = option === '<';
    else if (option === '!') {
      const alignment = this.#number(ALIGNMENT);
      if (alignment <= 0 || (alignment & (alignment - 1)) !== 0) {
        this.#lua.fail(`alignment ${alignment} is not a power of 2`);
      }
      this.#alignment = alignment;
    } else this.#lua.failArgument(1, `invalid format option '${option}'`);
  }
}

const SCRATCH = new DataView(new ArrayBuffer(8));

function reversed(text: string): string {
  return [...text].reverse().join('');
}

/** Encodes a little-endian integer of `sizeBytes` bytes. */
function integerText(value: number, sizeBytes: number): string {
  let left = BigInt.asUintN(64, toInteger(value, true));
  let text = '';
  for (let at = 0; at < sizeBytes; at++) {
    text += String.fromCharCode(Number(left & 0xffn));
    left >>= 8n;
  }
  return text;
}

function floatText(value: number, sizeBytes: number): string {
  if (sizeBytes === 4) SCRATCH.setFloat32(0, value, true);
  else SCRATCH.setFloat64(0, value, true);
  let text = '';
  for (let at = 0; at < sizeBytes; at++) text += String.fromCharCode(SCRATCH.getUint8(at));
  return text;
}

function stringText(lua: Lua, argument: number, { option, sizeBytes }: Item): string {
  lua.api.luaL_checklstring(lua.state, argument, 0);
  const text = lua.text(argument);
  // The original library reports the next argument's number here.
  if (text.length < sizeBytes) return lua.failArgument(argument + 1, 'string too short');
  const taken = sizeBytes === 0 ? text : text.slice(0, sizeBytes);
  return option === 's' ? `${taken}\0` : taken;
}

function pack(lua: Lua): number {
  const format = new Format(lua);
  const parts: string[] = [];
  // As in the original library, push nil so that a missing argument is reported as nil.
  lua.api.lua_pushnil(lua.state);
  let argument = 2;
  for (let item = format.next(); item !== undefined; item = format.next()) {
    lua.charge(STEPS_OF_ITEM);
    parts.push('\0'.repeat(item.padding));
    const text = packedItem(lua, item, argument);
    if (item.option !== 'x') argument++;
    parts.push(text);
    format.position += text.length;
  }
  lua.pushText(parts.join(''));
  return 1;
}

function packedItem(lua: Lua, item: Item, argument: number): string {
  const { option, sizeBytes, isLittle } = item;
  if (option === 'x') return '\0';
  if (option === 'c' || option === 's') return stringText(lua, argument, item);
  const value = lua.api.luaL_checknumber(lua.state, argument);
  const isFloat = option === 'f' || option === 'd';
  const text = isFloat ? floatText(value, sizeBytes) : integerText(value, sizeBytes);
  return isLittle ? text : reversed(text);
}

/** Pushes the value of one item and returns its size in bytes. */
function unpackItem(lua: Lua, data: string, at: number, item: Item, count: number): number {
  const { option, isLittle } = item;
  let { sizeBytes } = item;
  if (option === 's') {
    const end = data.indexOf('\0', at);
    if (end < 0) lua.fail('unfinished string in data');
    lua.pushText(data.slice(at, end));
    return end - at + 1;
  }
  if (option === 'c') {
    if (sizeBytes === 0) {
      const isKnown = count > 0 && lua.api.lua_isnumber(lua.state, -1) !== 0;
      if (!isKnown) lua.fail("format 'c0' needs a previous size");
      sizeBytes = Math.trunc(lua.number(-1));
      lua.pop();
      if (sizeBytes < 0 || at + sizeBytes > data.length) tooShort(lua);
    }
    lua.pushText(data.slice(at, at + sizeBytes));
    return sizeBytes;
  }
  const found = data.slice(at, at + sizeBytes);
  lua.pushNumber(numberOf(isLittle ? found : reversed(found), option));
  return sizeBytes;
}

function numberOf(text: string, option: string): number {
  if (option === 'f' || option === 'd') {
    for (let at = 0; at < text.length; at++) SCRATCH.setUint8(at, text.charCodeAt(at));
    return option === 'f' ? SCRATCH.getFloat32(0, true) : SCRATCH.getFloat64(0, true);
  }
  let value = 0n;
  for (const letter of reversed(text)) {
    value = BigInt.asUintN(64, (value << 8n) | BigInt(letter.charCodeAt(0)));
  }
  const isSigned = option === option.toLowerCase();
  return Number(isSigned ? BigInt.asIntN(Math.min(64, 8 * text.length), value) : value);
}

function tooShort(lua: Lua): never {
  return lua.failArgument(2, 'data string too short');
}

function unpack(lua: Lua): number {
  const format = new Format(lua);
  lua.api.luaL_checklstring(lua.state, 2, 0);
  const data = lua.text(2);
  const start = lua.api.luaL_optinteger(lua.state, 3, 1) - 1;
  if (start < 0) lua.failArgument(3, 'offset must be 1 or greater');
  const before = lua.top;
  for (let item = format.next(); item !== undefined; item = format.next()) {
    lua.charge(STEPS_OF_ITEM);
    const at = start + format.position;
    if (at + item.sizeBytes > data.length) tooShort(lua);
    if (!lua.hasRoom(2)) lua.fail('stack overflow (too many results)');
    if (item.option === 'x') format.position += 1;
    else format.position += unpackItem(lua, data, at, item, lua.top - before);
  }
  lua.pushNumber(start + format.position + 1);
  return lua.top - before;
}

function size(lua: Lua): number {
  const format = new Format(lua);
  for (let item = format.next(); item !== undefined; item = format.next()) {
    const { option, sizeBytes } = item;
    if (option === 's') return lua.failArgument(1, "option 's' has no fixed size");
    if (option === 'c' && sizeBytes === 0) {
      return lua.failArgument(1, "option 'c0' has no fixed size");
    }
    format.position += sizeBytes;
  }
  lua.pushNumber(format.position);
  return 1;
}

export function openStruct(lua: Lua): void {
  lua.pushLibrary('struct');
  lua.setFunctions({ pack, unpack, size });
  lua.pop();
}
