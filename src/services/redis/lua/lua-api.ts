/**
 * The exports of the WebAssembly module: its memory and Lua's C API (Lua 5.1 Reference Manual,
 * chapters 3 and 4). Strings and states are passed as addresses in that memory.
 */
import type { WasmFunction, WasmGlobal, WasmMemory, WasmTable } from './webassembly.js';

/** The address of a `lua_State`. Each coroutine has its own. */
export type State = number;

export const TYPE = {
  none: -1,
  nil: 0,
  boolean: 1,
  lightUserdata: 2,
  number: 3,
  string: 4,
  table: 5,
  function: 6,
  userdata: 7,
  thread: 8,
} as const;

/** The pseudo-indices of the registry and of the globals table. */
export const REGISTRY = -10_000;
export const GLOBALS = -10_002;

/** Makes `lua_pcall` keep all results. */
export const ALL_RESULTS = -1;

/** Makes `lua_gc` run a full collection. */
export const COLLECT = 2;

export interface LuaApi {
  readonly memory: WasmMemory;
  readonly __indirect_function_table: WasmTable;
  /** See `metering.ts`. */
  readonly steps: WasmGlobal;
  readonly depth: WasmGlobal;

  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  emscripten_stack_get_base(): number;
  emscripten_stack_get_end(): number;
  stackSave(): number;
  stackRestore(address: number): void;
  setThrew(error: number, value: number): void;
  malloc(sizeBytes: number): number;
  free(address: number): void;

  luaL_newstate(): State;
  lua_gettop(L: State): number;
  lua_settop(L: State, top: number): void;
  lua_remove(L: State, at: number): void;
  lua_insert(L: State, at: number): void;
  lua_replace(L: State, at: number): void;
  lua_pushvalue(L: State, at: number): void;
  lua_checkstack(L: State, count: number): number;
  lua_type(L: State, at: number): number;
  lua_isnumber(L: State, at: number): number;
  lua_isstring(L: State, at: number): number;
  lua_tonumber(L: State, at: number): number;
  lua_toboolean(L: State, at: number): number;
  lua_tolstring(L: State, at: number, length: number): number;
  lua_touserdata(L: State, at: number): number;
  lua_tocfunction(L: State, at: number): number;
  lua_topointer(L: State, at: number): number;
  lua_objlen(L: State, at: number): number;
  lua_pushnil(L: State): void;
  lua_pushnumber(L: State, value: number): void;
  lua_pushboolean(L: State, value: number): void;
  lua_pushlstring(L: State, address: number, length: number): void;
  lua_pushlightuserdata(L: State, address: number): void;
  lua_pushcclosure(L: State, place: number, upvalues: number): void;
  lua_createtable(L: State, items: number, fields: number): void;
  lua_gettable(L: State, at: number): void;
  lua_settable(L: State, at: number): void;
  lua_getfield(L: State, at: number, name: number): void;
  lua_setfield(L: State, at: number, name: number): void;
  lua_rawget(L: State, at: number): void;
  lua_rawset(L: State, at: number): void;
  lua_rawgeti(L: State, at: number, index: number): void;
  lua_rawseti(L: State, at: number, index: number): void;
  lua_getmetatable(L: State, at: number): number;
  lua_setmetatable(L: State, at: number): void;
  lua_next(L: State, at: number): number;
  lua_call(L: State, given: number, results: number): void;
  lua_pcall(L: State, given: number, results: number, handler: number): number;
  lua_concat(L: State, count: number): void;
  /** Never returns. */
  lua_error(L: State): number;
  lua_gc(L: State, what: number, data: number): number;
  luaL_where(L: State, level: number): void;
  luaL_ref(L: State, table: number): number;
  luaL_loadbuffer(L: State, text: number, length: number, name: number): number;
  /** These two functions raise an error and never return. */
  luaL_argerror(L: State, argument: number, words: number): number;
  luaL_checktype(L: State, argument: number, type: number): void;
  luaL_checknumber(L: State, argument: number): number;
  luaL_checkinteger(L: State, argument: number): number;
  luaL_optinteger(L: State, argument: number, otherwise: number): number;
  luaL_checklstring(L: State, argument: number, length: number): number;
  readonly luaopen_base: WasmFunction;
  readonly luaopen_table: WasmFunction;
  readonly luaopen_string: WasmFunction;
  readonly luaopen_math: WasmFunction;
  readonly luaopen_debug: WasmFunction;
}
