/** The `cmsgpack` library, compatible with lua-cmsgpack 0.4. */
import type { Lua } from './lua.js';
import { TYPE } from './lua-api.js';
import { MsgpackReader } from './msgpack-read.js';

/** Tables nested deeper than this are encoded as nil. */
const DEPTH_MAX = 16;
const STEPS_OF_VALUE = 50;
const INDEX_MAX = 2 ** 31 - 1;

const SCRATCH = new DataView(new ArrayBuffer(8));
const code = String.fromCharCode;

/** Encodes a type byte followed by a big-endian number. */
function tagged(tag: number, sizeBytes: number, write: (view: DataView) => void): string {
  write(SCRATCH);
  let text = code(tag);
  for (let at = 0; at < sizeBytes; at++) text += code(SCRATCH.getUint8(at));
  return text;
}

function number(value: number): string {
  const isInteger = Math.trunc(value) === value && value >= -(2 ** 63) && value < 2 ** 63;
  if (isInteger) return value < 0 ? negative(value) : positive(value);
  if (Math.fround(value) === value) return tagged(0xca, 4, (view) => view.setFloat32(0, value));
  return tagged(0xcb, 8, (view) => view.setFloat64(0, value));
}

function positive(value: number): string {
  if (value < 0x80) return code(value);
  if (value < 0x100) return tagged(0xcc, 1, (view) => view.setUint8(0, value));
  if (value < 0x1_0000) return tagged(0xcd, 2, (view) => view.setUint16(0, value));
  if (value < 2 ** 32) return tagged(0xce, 4, (view) => view.setUint32(0, value));
  return tagged(0xcf, 8, (view) => view.setBigUint64(0, BigInt(value)));
}

function negative(value: number): string {
  if (value >= -0x20) return code(value & 0xff);
  if (value >= -0x80) return tagged(0xd0, 1, (view) => view.setInt8(0, value));
  if (value >= -0x8000) return tagged(0xd1, 2, (view) => view.setInt16(0, value));
  if (value >= -(2 ** 31)) return tagged(0xd2, 4, (view) => view.setInt32(0, value));
  return tagged(0xd3, 8, (view) => view.setBigInt64(0, BigInt(value)));
}

/** Encodes the header of a string, array or map. A small length fits into the type byte. */
function head(length: number, short: readonly [tag: number, most: number], long: number): string {
  if (length <= short[1]) return code(short[0] | length);
  if (length < 0x1_0000) return tagged(long, 2, (view) => view.setUint16(0, length));
  return tagged(long + 1, 4, (view) => view.setUint32(0, length));
}

function string(text: string): string {
  const { length } = text;
  if (length >= 0x20 && length < 0x100) return code(0xd9, length) + text;
  return head(length, [0xa0, 0x1f], 0xda) + text;
}

/** Pops the value on top of the stack and returns its encoding. */
function pack(lua: Lua, depth: number): string {
  lua.charge(STEPS_OF_VALUE);
  const text = packed(lua, depth);
  lua.pop();
  return text;
}

function packed(lua: Lua, depth: number): string {
  switch (lua.type(-1)) {
    case TYPE.string:
      return string(lua.text(-1));
    case TYPE.boolean:
      return lua.api.lua_toboolean(lua.state, -1) === 0 ? '\xc2' : '\xc3';
    case TYPE.number:
      return number(lua.number(-1));
    case TYPE.table:
      return depth === DEPTH_MAX ? '\xc0' : table(lua, depth);
    default:
      return '\xc0';
  }
}

function table(lua: Lua, depth: number): string {
  const { api, state } = lua;
  if (!lua.hasRoom(5)) lua.fail('stack overflow');
  const { count, isArray } = shapeOf(lua);
  const parts: string[] = [];
  if (isArray) {
    const length = api.lua_objlen(state, -1);
    parts.push(head(length, [0x90, 0x0f], 0xdc));
    for (let at = 1; at <= length; at++) {
      lua.pushNumber(at);
      api.lua_gettable(state, -2);
      parts.push(pack(lua, depth + 1));
    }
    return parts.join('');
  }
  parts.push(head(count, [0x80, 0x0f], 0xde));
  api.lua_pushnil(state);
  while (api.lua_next(state, -2) !== 0) {
    api.lua_pushvalue(state, -2);
    parts.push(pack(lua, depth + 1), pack(lua, depth + 1));
  }
  return parts.join('');
}

/** A table is an array if its keys are exactly 1 to n. An empty table counts as an array. */
function shapeOf(lua: Lua): { readonly count: number; readonly isArray: boolean } {
  let [count, largest, areIndices] = [0, 0, true];
  lua.api.lua_pushnil(lua.state);
  while (lua.api.lua_next(lua.state, -2) !== 0) {
    lua.pop();
    lua.charge(1);
    count++;
    const key = lua.type(-1) === TYPE.number ? lua.number(-1) : 0;
    if (key > 0 && Math.trunc(key) === key && key <= INDEX_MAX) largest = Math.max(largest, key);
    else areIndices = false;
  }
  return { count, isArray: areIndices && largest === count };
}

function packAll(lua: Lua): number {
  const given = lua.top;
  if (given === 0) return lua.failArgument(0, 'MessagePack pack needs input.');
  const parts: string[] = [];
  if (!lua.hasRoom(2)) lua.fail('stack overflow');
  for (let at = 1; at <= given; at++) {
    lua.api.lua_pushvalue(lua.state, at);
    parts.push(pack(lua, 0));
  }
  lua.pushText(parts.join(''));
  return 1;
}

/**
 * Decodes up to `limit` values starting at `offset`. Pushes the next offset (-1 at the end of the
 * input), followed by the values. If both arguments are 0, pushes all values and no offset.
 */
function unpack(lua: Lua, limit: number, offset: number): number {
  lua.api.luaL_checklstring(lua.state, 1, 0);
  const bytes = lua.bytes(1);
  const length = bytes.byteLength;
  if (limit < 0 || offset < 0) {
    const asked = `offset of ${offset} and limit of ${limit}`;
    lua.fail(`Invalid request to unpack with ${asked}.`);
  }
  if (offset > length) {
    lua.fail(`Start offset ${offset} greater than input length ${length}.`);
  }
  const isAll = limit === 0 && offset === 0;
  const reader = new MsgpackReader(lua, bytes, offset);
  let count = 0;
  for (; !reader.isAtEnd && (isAll || count < limit); count++) reader.read();
  if (isAll) return count;
  lua.pushNumber(reader.isAtEnd ? -1 : reader.at);
  lua.api.lua_insert(lua.state, 2);
  return count + 1;
}

export function openMsgpack(lua: Lua): void {
  const optional = (it: Lua, at: number): number => it.api.luaL_optinteger(it.state, at, 0);
  lua.pushLibrary('cmsgpack');
  lua.setFunctions({
    pack: packAll,
    unpack: (it) => unpack(it, 0, 0),
    unpack_one: (it) => {
      const offset = optional(it, 2);
      it.api.lua_settop(it.state, 1);
      return unpack(it, 1, offset);
    },
    unpack_limit: (it) => {
      const limit = it.api.luaL_checkinteger(it.state, 2);
      const offset = optional(it, 3);
      it.api.lua_settop(it.state, 1);
      return unpack(it, limit, offset);
    },
  });
  const facts = { _NAME: 'cmsgpack', _VERSION: 'lua-cmsgpack 0.4.0' };
  for (const [name, value] of Object.entries(facts)) {
    lua.pushText(value);
    lua.setField(-2, name);
  }
  lua.pop();
}
