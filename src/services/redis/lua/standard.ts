/**
 * Lua's standard library as Redis scripts see it. This applies Redis's own changes, and corrects
 * differences between the module's C library and glibc.
 */

import type { Lua, LuaFunction } from './lua.js';
import { ALL_RESULTS, GLOBALS, TYPE } from './lua-api.js';
import { printInteger } from './number-text.js';
import type { WasmFunction } from './webassembly.js';

/** Removed from the sandbox: file access, printing, proxies and function environments. */
const REMOVED = ['print', 'dofile', 'loadfile', 'newproxy', 'getfenv', 'setfenv'];

export function openStandard(lua: Lua): void {
  const { api } = lua;
  const { luaopen_base, luaopen_table, luaopen_string, luaopen_math } = api;
  const openers = { '': luaopen_base, table: luaopen_table, string: luaopen_string };
  for (const [name, open] of Object.entries({ ...openers, math: luaopen_math })) {
    openLibrary(lua, name, open);
  }
  api.lua_pushvalue(lua.state, GLOBALS);
  lua.setFunctions({
    pcall: protectedCall,
    tostring: toText(functionOf(lua, '', 'tostring')),
    tonumber: toNumber(functionOf(lua, '', 'tonumber')),
    loadstring: loadText(functionOf(lua, '', 'loadstring')),
    load: loadPieces(functionOf(lua, '', 'loadstring')),
  });
  lua.pop();
  lua.pushLibrary('string');
  lua.setFunctions({ format: format(functionOf(lua, 'string', 'format')) });
  lua.pop();
  for (const name of REMOVED) {
    api.lua_pushnil(lua.state);
    lua.setField(GLOBALS, name);
  }
}

export function openLibrary(lua: Lua, name: string, open: WasmFunction): void {
  const table = lua.api.__indirect_function_table;
  const place = table.grow(1);
  table.set(place, open);
  lua.pushFunction(place);
  lua.pushText(name);
  lua.api.lua_call(lua.state, 1, 0);
}

/** Returns the function table index of a library function. An empty `library` means a global. */
export function placeOf(lua: Lua, library: string, name: string): number {
  const top = lua.top;
  if (library === '') lua.pushField(GLOBALS, name);
  else {
    lua.pushField(GLOBALS, library);
    lua.pushField(-1, name);
  }
  const place = lua.api.lua_tocfunction(lua.state, -1);
  lua.api.lua_settop(lua.state, top);
  return place;
}

/** Returns the current implementation of a library function, so that it can be wrapped. */
export function functionOf(lua: Lua, library: string, name: string): LuaFunction {
  const call = lua.functionAt(placeOf(lua, library, name));
  return ({ state }) => call(state);
}

/** `pcall`. `redis.call` raises a table, but as in Redis the script receives only its message. */
const protectedCall: LuaFunction = (lua) => {
  const { api, state } = lua;
  const given = lua.top;
  if (given === 0) return lua.failArgument(1, 'value expected');
  lua.pushBoolean(true);
  api.lua_insert(state, 1);
  if (api.lua_pcall(state, given - 1, ALL_RESULTS, 0) === 0) return lua.top;
  api.lua_remove(state, 1);
  if (lua.type(-1) === TYPE.table) {
    lua.pushField(-1, 'err');
    if (api.lua_isstring(state, -1) === 0) lua.pop();
    else api.lua_replace(state, -2);
  }
  lua.pushBoolean(false);
  api.lua_insert(state, 1);
  return lua.top;
};

/** `tostring`. `cjson.null` is a null pointer, which glibc prints as `(nil)`. */
function toText(original: LuaFunction): LuaFunction {
  return (lua) => {
    const isNull = lua.type(1) === TYPE.lightUserdata;
    if (!isNull || lua.api.lua_touserdata(lua.state, 1) !== 0) return original(lua);
    lua.pushText('userdata: (nil)');
    return 1;
  };
}

const BARE_PREFIX = /^\s*[-+]?0[xX]\s*$/;

/** `tonumber`. The module's `strtod` parses a bare `0x` as 0, but Redis returns nil. */
function toNumber(original: LuaFunction): LuaFunction {
  return (lua) => {
    const isShort = lua.type(1) === TYPE.string && lua.api.lua_objlen(lua.state, 1) < 9;
    if (!isShort || !BARE_PREFIX.test(lua.text(1))) return original(lua);
    lua.api.lua_pushnil(lua.state);
    return 1;
  };
}

/** The first byte of Lua bytecode, which is rejected because it could corrupt the interpreter. */
const COMPILED = '\x1b';

/** With a leading space, the parser rejects bytecode with the same error as Redis. */
function asSource(text: string): string {
  return text.startsWith(COMPILED) ? ` ${text}` : text;
}

function loadText(original: LuaFunction): LuaFunction {
  return (lua) => {
    const text = lua.type(1) === TYPE.string ? lua.text(1) : '';
    if (!text.startsWith(COMPILED)) return original(lua);
    if (lua.type(2) <= TYPE.nil) {
      lua.api.lua_settop(lua.state, 1);
      lua.pushText(text);
    }
    lua.pushText(asSource(text));
    lua.api.lua_replace(lua.state, 1);
    return original(lua);
  };
}

/** `load`, which reads its source in pieces from a function. */
function loadPieces(loadString: LuaFunction): LuaFunction {
  return (lua) => {
    const { api, state } = lua;
    api.luaL_checktype(state, 1, TYPE.function);
    const isNamed = lua.type(2) > TYPE.nil;
    api.lua_settop(state, isNamed ? 2 : 1);
    if (!isNamed) lua.pushText('=(load)');
    const pieces: string[] = [];
    for (;;) {
      api.lua_pushvalue(state, 1);
      api.lua_call(state, 0, 1);
      const type = lua.type(-1);
      if (type === TYPE.nil) break;
      if (type !== TYPE.string && type !== TYPE.number) {
        return lua.fail('reader function must return a string');
      }
      const piece = lua.text(-1);
      if (piece === '') break;
      pieces.push(piece);
      lua.pop();
    }
    api.lua_settop(state, 2);
    lua.pushText(asSource(pieces.join('')));
    api.lua_replace(state, 1);
    return loadString(lua);
  };
}

const DIRECTIVE = /%(?:%|([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?([a-zA-Z]))/g;
const INTEGERS = 'diouxX';
const STEPS_OF_FORMAT = 100;

/** `string.format`. Integers beyond 32 bits are formatted here and passed on as `%s`. */
function format(original: LuaFunction): LuaFunction {
  return (lua) => {
    const given = lua.type(1) === TYPE.string ? lua.text(1) : '';
    lua.charge(STEPS_OF_FORMAT + given.length);
    let argument = 1;
    let isChanged = false;
    const changed = given.replace(DIRECTIVE, (whole, flags, width, precision, conversion) => {
      if (whole === '%%') return whole;
      argument++;
      if (!INTEGERS.includes(conversion)) return whole;
      if (lua.api.lua_isnumber(lua.state, argument) === 0) return whole;
      const value = lua.number(argument);
      if (fits(value, conversion)) return whole;
      const directive = { flags, width: Number(width), conversion };
      const digits = precision === undefined ? undefined : Number(precision);
      lua.pushText(printInteger(value, { ...directive, precision: digits }));
      lua.api.lua_replace(lua.state, argument);
      isChanged = true;
      return '%s';
    });
    if (isChanged) {
      lua.pushText(changed);
      lua.api.lua_replace(lua.state, 1);
    }
    return original(lua);
  };
}

function fits(value: number, conversion: string): boolean {
  if (value < 0 && conversion !== 'd' && conversion !== 'i') return false;
  return value > -(2 ** 31) - 1 && value < 2 ** 31;
}
