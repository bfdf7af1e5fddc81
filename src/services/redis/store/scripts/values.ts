/** Converts between replies and Lua values, following Redis's rules. */
import type { Lua } from '../../lua/lua.js';
import { TYPE } from '../../lua/lua-api.js';
import { REPLY_BYTES_MAX, REPLY_TOO_LONG } from '../errors.js';
import { type ErrorReply, isError, type Reply } from '../reply.js';

/** The maximum nesting depth of a returned table. Redis is limited by its stack instead. */
const DEPTH_MAX = 500;
const TOO_DEEP: ErrorReply = { error: 'ERR reached lua stack limit' };
/**
 * The cost in steps of each item in a reply. Without this charge, shared subtables could expand a
 * small value into a huge reply.
 */
const STEPS_OF_ITEM = 50;
const SHORT_ITEMS = 8;

/** Pushes an error, which is a table with an `err` field. */
export function pushError(lua: Lua, words: string): void {
  lua.api.lua_createtable(lua.state, 0, 1);
  lua.pushText(words);
  lua.setField(-2, 'err');
}

/** Pushes a reply as a Lua value. `version` is the RESP version that the script selected. */
export function pushReply(lua: Lua, reply: Reply, version: number): void {
  const { api, state } = lua;
  if (reply instanceof Uint8Array) lua.pushBytes(reply);
  else if (typeof reply === 'number' || typeof reply === 'bigint') lua.pushNumber(Number(reply));
  else if (typeof reply === 'string') {
    api.lua_createtable(state, 0, 1);
    lua.pushText(reply);
    lua.setField(-2, 'ok');
  } else if (reply === null) {
    if (version === 3) api.lua_pushnil(state);
    else lua.pushBoolean(false);
  } else if (isError(reply)) pushError(lua, reply.error);
  else pushItems(lua, itemsOf(reply), version);
}

/** Arrays are the only aggregate type that key commands return. */
function itemsOf(reply: object): readonly Reply[] {
  return Array.isArray(reply) ? reply : [];
}

function pushItems(lua: Lua, items: readonly Reply[], version: number): void {
  const { api, state } = lua;
  lua.charge(items.length);
  api.lua_createtable(state, items.length, 0);
  if (!lua.hasRoom(4)) lua.fail('stack overflow');
  for (const [at, item] of items.entries()) {
    pushReply(lua, item, version);
    api.lua_rawseti(state, -2, at + 1);
  }
}

const LINE_ENDS = /[\r\n]/g;

/** Removes line breaks from an error text, as Redis does. */
export function onOneLine(words: string): string {
  return words.replace(/[\r\n]+$/, '').replaceAll(LINE_ENDS, ' ');
}

/** Casts a number to a 64-bit integer, as C does on x86-64. */
function integerOf(value: number): number | bigint {
  if (Number.isNaN(value) || Math.abs(value) >= 2 ** 63) return -(2n ** 63n);
  const whole = Math.trunc(value) + 0;
  return Number.isSafeInteger(whole) ? whole : BigInt(whole);
}

/** Converts a script's return value, on top of the stack, to a reply. Does not pop it. */
export class ReplyReader {
  readonly #lua: Lua;
  readonly #version: number;
  #sizeBytes = 0;

  constructor(lua: Lua, version: number) {
    this.#lua = lua;
    this.#version = version;
  }

  read(): Reply {
    const reply = this.#value(0);
    return this.#sizeBytes > REPLY_BYTES_MAX ? REPLY_TOO_LONG : reply;
  }

  #value(depth: number): Reply {
    const lua = this.#lua;
    switch (lua.type(-1)) {
      case TYPE.string:
        return this.#string();
      case TYPE.number:
        return integerOf(lua.number(-1));
      case TYPE.boolean:
        return this.#boolean(lua.api.lua_toboolean(lua.state, -1) !== 0);
      case TYPE.table:
        return depth < DEPTH_MAX && lua.hasRoom(4) ? this.#table(depth) : TOO_DEEP;
      default:
        return null;
    }
  }

  #boolean(value: boolean): Reply {
    if (this.#version === 3) return { boolean: value };
    return value ? 1 : null;
  }

  #string(): Uint8Array {
    const bytes = this.#lua.bytes(-1);
    this.#sizeBytes += bytes.length;
    return this.#sizeBytes > REPLY_BYTES_MAX ? new Uint8Array() : bytes.slice();
  }

  /** A fast path: checking for a short list is cheaper than looking up each special field. */
  #isShortList(): boolean {
    const lua = this.#lua;
    lua.api.lua_pushnil(lua.state);
    for (let left = SHORT_ITEMS; lua.api.lua_next(lua.state, -2) !== 0; left--) {
      const goesOn = left > 0 && lua.type(-2) === TYPE.number;
      lua.pop(goesOn ? 1 : 2);
      if (!goesOn) return false;
    }
    return true;
  }

  #table(depth: number): Reply {
    if (this.#isShortList()) return this.#items(depth + 1);
    const error = this.#field('err', TYPE.string, () => this.#lua.text(-1));
    if (error !== undefined) return { error: onOneLine(error) };
    const status = this.#field('ok', TYPE.string, () => this.#lua.text(-1));
    if (status !== undefined) return status.replaceAll(LINE_ENDS, ' ');
    const double = this.#field('double', TYPE.number, () => this.#lua.number(-1));
    if (double !== undefined) return { double };
    const map = this.#field('map', TYPE.table, () => this.#pairs(depth + 1));
    if (map !== undefined) return { map };
    const set = this.#field('set', TYPE.table, () => this.#pairs(depth + 1));
    if (set !== undefined) return { set: set.map(([member]) => member) };
    return this.#text() ?? this.#items(depth + 1);
  }

  /** Converts `big_number` and `verbatim_string` tables to bulk strings. */
  #text(): Uint8Array | undefined {
    const number = this.#field('big_number', TYPE.string, () => this.#string());
    if (number !== undefined) return number;
    return this.#field('verbatim_string', TYPE.table, () => {
      return this.#field('string', TYPE.string, () => this.#string());
    });
  }

  /** Reads a field of the table on top of the stack. Returns undefined if its type differs. */
  #field<T>(name: string, type: number, read: () => T): T | undefined {
    const lua = this.#lua;
    lua.pushRawField(-1, name);
    const value = lua.type(-1) === type ? read() : undefined;
    lua.pop();
    return value;
  }

  /** Converts the array part of a table, up to the first nil. */
  #items(depth: number): Reply {
    const lua = this.#lua;
    const items: Reply[] = [];
    for (let at = 1; ; at++) {
      lua.charge(STEPS_OF_ITEM);
      lua.api.lua_rawgeti(lua.state, -1, at);
      if (lua.type(-1) === TYPE.nil) break;
      items.push(this.#value(depth));
      lua.pop();
    }
    lua.pop();
    return items;
  }

  #pairs(depth: number): (readonly [Reply, Reply])[] {
    const lua = this.#lua;
    const pairs: (readonly [Reply, Reply])[] = [];
    lua.api.lua_pushnil(lua.state);
    while (lua.api.lua_next(lua.state, -2) !== 0) {
      lua.charge(STEPS_OF_ITEM);
      const value = this.#value(depth);
      lua.pop();
      // The key is converted without modifying it, because `lua_next` still needs it.
      pairs.push([this.#value(depth), value]);
    }
    return pairs;
  }
}
