/** `cjson.encode`: serializes a Lua value as JSON, exactly as lua-cjson 2.1 does. */
import type { JsonSettings } from './json-settings.js';
import type { Lua } from './lua.js';
import { TYPE } from './lua-api.js';
import { shortText } from './number-text.js';

const TYPE_NAMES = [
  ...['nil', 'boolean', 'userdata', 'number', 'string'],
  ...['table', 'function', 'userdata', 'thread'],
];

const STEPS_OF_VALUE = 30;

/** Matches the characters to escape: quotes, slashes, backslashes and control characters. */
const SPECIAL = /[^ !#-.0-[\]-~\u0080-\u00ff]/;
const EVERY_SPECIAL = /[^ !#-.0-[\]-~\u0080-\u00ff]/g;
const ESCAPED: Readonly<Record<string, string>> = {
  '\b': '\\b',
  '\t': '\\t',
  '\n': '\\n',
  '\f': '\\f',
  '\r': '\\r',
  '"': '\\"',
  '\\': '\\\\',
  '/': '\\/',
};

function escaped(letter: string): string {
  const code = letter.charCodeAt(0).toString(16).padStart(4, '0');
  return ESCAPED[letter] ?? `\\u${code}`;
}

function quoted(text: string): string {
  return SPECIAL.test(text) ? `"${text.replace(EVERY_SPECIAL, escaped)}"` : `"${text}"`;
}

export class JsonEncoder {
  readonly #lua: Lua;
  readonly #settings: JsonSettings;
  #depth = 0;

  constructor(lua: Lua, settings: JsonSettings) {
    this.#lua = lua;
    this.#settings = settings;
  }

  /** Encodes the value on top of the stack without popping it. */
  encode(): string {
    const lua = this.#lua;
    lua.charge(STEPS_OF_VALUE);
    switch (lua.type(-1)) {
      case TYPE.string:
        lua.charge(lua.api.lua_objlen(lua.state, -1));
        return quoted(lua.text(-1));
      case TYPE.number:
        return this.#number(-1);
      case TYPE.boolean:
        return lua.api.lua_toboolean(lua.state, -1) === 0 ? 'false' : 'true';
      case TYPE.nil:
        return 'null';
      case TYPE.lightUserdata:
        if (lua.api.lua_touserdata(lua.state, -1) === 0) return 'null';
        break;
      case TYPE.table:
        return this.#table();
      default:
        break;
    }
    return this.#refuse(-1, 'type not supported');
  }

  #refuse(at: number, why: string): never {
    const type = TYPE_NAMES[this.#lua.type(at)];
    return this.#lua.fail(`Cannot serialise ${type}: ${why}`);
  }

  #number(at: number): string {
    const { encodeInvalid, precision } = this.#settings;
    const lua = this.#lua;
    const value = lua.number(at);
    if (!Number.isFinite(value)) {
      if (encodeInvalid === 'off') this.#refuse(at, 'must not be NaN or Inf');
      if (encodeInvalid === 'null') return 'null';
      return Number.isNaN(value) ? 'nan' : shortText(lua, value);
    }
    return precision === 14 ? shortText(lua, value) : rounded(value, precision);
  }

  #table(): string {
    const lua = this.#lua;
    this.#depth++;
    if (this.#depth > this.#settings.encodeDepthMax || !lua.hasRoom(3)) {
      lua.fail(`Cannot serialise, excessive nesting (${this.#depth})`);
    }
    const length = this.#arrayLength();
    const text = length > 0 ? this.#array(length) : this.#object();
    this.#depth--;
    return text;
  }

  #array(length: number): string {
    const lua = this.#lua;
    const items: string[] = [];
    for (let at = 1; at <= length; at++) {
      lua.api.lua_rawgeti(lua.state, -1, at);
      items.push(this.encode());
      lua.pop();
    }
    return `[${items.join(',')}]`;
  }

  #object(): string {
    const lua = this.#lua;
    const fields: string[] = [];
    lua.api.lua_pushnil(lua.state);
    while (lua.api.lua_next(lua.state, -2) !== 0) {
      const name = this.#name();
      fields.push(`${name}:${this.encode()}`);
      lua.pop();
    }
    return `{${fields.join(',')}}`;
  }

  #name(): string {
    const lua = this.#lua;
    const type = lua.type(-2);
    if (type === TYPE.number) return `"${this.#number(-2)}"`;
    if (type === TYPE.string) return quoted(lua.text(-2));
    return this.#refuse(-2, 'table key must be a number or string');
  }

  /** Returns the largest key (0 if the table is empty), or -1 if the table is not an array. */
  #arrayLength(): number {
    const lua = this.#lua;
    let length = 0;
    let count = 0;
    lua.api.lua_pushnil(lua.state);
    while (lua.api.lua_next(lua.state, -2) !== 0) {
      const key = lua.type(-2) === TYPE.number ? lua.number(-2) : 0;
      if (!(key >= 1 && Math.floor(key) === key)) {
        lua.pop(2);
        return -1;
      }
      length = Math.max(length, key);
      count++;
      lua.charge(1);
      lua.pop();
    }
    const { sparseRatio, sparseLength, isSparseConverted } = this.#settings;
    const isSparse = sparseRatio > 0 && length > count * sparseRatio && length > sparseLength;
    if (!isSparse) return length;
    return isSparseConverted ? -1 : this.#refuse(-1, 'excessively sparse array');
  }
}

/** Formats like `%.*g`, for a precision below the default of 14. */
function rounded(value: number, precision: number): string {
  const [digits = '', exponent = '0'] = value.toExponential(precision - 1).split('e');
  const power = Number(exponent);
  if (power >= -4 && power < precision) {
    return trimmed(value.toFixed(Math.max(0, precision - 1 - power)));
  }
  const size = String(Math.abs(power)).padStart(2, '0');
  return `${trimmed(digits)}e${power < 0 ? '-' : '+'}${size}`;
}

function trimmed(digits: string): string {
  return digits.includes('.') ? digits.replace(/\.?0+$/, '') : digits;
}
