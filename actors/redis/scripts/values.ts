/** Replies as values of Lua's, and values of Lua's as replies, as Redis converts them. */
import type { Lua } from '../../lua/lua.js';
import { TYPE } from '../../lua/lua-api.js';
import { REPLY_BYTES_MAX, REPLY_TOO_LONG } from '../errors.js';
import { type ErrorReply, isError, type Reply } from '../reply.js';

/** How deep tables may be within tables; Redis ends where its stack does. */
const DEPTH_MAX = 500;
const TOO_DEEP: ErrorReply = { error: 'ERR reached lua stack limit' };
/** Tables that share their parts make a reply of any size out of little memory. */
const STEPS_OF_ITEM = 50;
const SHORT_ITEMS = 8;

/** An error is a table with the field `err`. */
export function pushError(lua: Lua, words: string): void {
  lua.api.lua_createtable(lua.state, 0, 1);
  lua.pushText(words);
  lua.setField(-2, 'err');
}

/** `version` is that of the protocol: a script may ask for the shapes that RESP3 has. */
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

/** No command on keys replies with anything but an array, so far. */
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

/** As Redis sends the words of an error. */
export function onOneLine(words: string): string {
  return words.replace(/[\r\n]+$/, '').replaceAll(LINE_ENDS, ' ');
}

/** As C casts a number to an integer of 64 bits. */
function integerOf(value: number): number | bigint {
  if (Number.isNaN(value) || Math.abs(value) >= 2 ** 63) return -(2n ** 63n);
  const whole = Math.trunc(value) + 0;
  return Number.isSafeInteger(whole) ? whole : BigInt(whole);
}

/** Makes the reply of what a script returned: the value on top of the stack, which stays. */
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

  /** Most tables are, and to see that costs less than to ask for each field with a meaning. */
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

  /** Kinds of texts that RESP2 does not tell apart. */
  #text(): Uint8Array | undefined {
    const number = this.#field('big_number', TYPE.string, () => this.#string());
    if (number !== undefined) return number;
    return this.#field('verbatim_string', TYPE.table, () => {
      return this.#field('string', TYPE.string, () => this.#string());
    });
  }

  /** What the field has, if it is of that type. */
  #field<T>(name: string, type: number, read: () => T): T | undefined {
    const lua = this.#lua;
    lua.pushRawField(-1, name);
    const value = lua.type(-1) === type ? read() : undefined;
    lua.pop();
    return value;
  }

  /** They end at the first nil. */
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
      // To read a number as text would change the key that `next` needs.
      pairs.push([this.#value(depth), value]);
    }
    return pairs;
  }
}
