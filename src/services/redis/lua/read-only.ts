/**
 * Read-only tables. Redis patches Lua to support them, but our interpreter lacks that patch.
 * Scripts therefore get an empty proxy table that forwards reads to the real table and rejects
 * writes. Functions that bypass metatables, such as `next` and `rawget`, are wrapped to handle
 * proxies.
 */
import type { Lua, LuaFunction } from './lua.js';
import { GLOBALS, REGISTRY, TYPE } from './lua-api.js';
import { functionOf, placeOf } from './standard.js';

const LIBRARIES = [
  ...['string', 'table', 'math', 'redis'],
  ...['bit', 'cjson', 'cmsgpack', 'struct'],
];

/** Functions that bypass metatables to read (`LOOKING`) or change (`CHANGING`) their argument. */
const LOOKING: Readonly<Record<string, readonly string[]>> = {
  '': ['next', 'rawget', 'getmetatable'],
  table: ['foreach'],
};
const CHANGING: Readonly<Record<string, readonly string[]>> = {
  '': ['rawset', 'setmetatable'],
  table: ['insert'],
};

const MODIFIED = 'Attempt to modify a readonly table';

export class ReadOnlyTables {
  readonly #lua: Lua;
  /** Maps the address of a proxy to the registry reference of its real table. */
  readonly #real = new Map<number, number>();
  /**
   * Like `#real`, but for the proxies made by `seal`. It is separate because other memory images
   * hold unrelated tables at those addresses.
   */
  readonly #sealed = new Map<number, number>();
  /** True if the current memory image contains the proxies made by `seal`. */
  hasSealed = false;
  readonly #refuse: number;

  constructor(lua: Lua) {
    this.#lua = lua;
    this.#refuse = lua.register([(it) => it.fail(MODIFIED)]);
  }

  /**
   * Makes the globals and all libraries read-only. Returns the registry reference of the real
   * globals table, so that the host can still set globals.
   */
  protect(): number {
    const lua = this.#lua;
    this.#lead();
    for (const name of LIBRARIES) {
      lua.pushField(GLOBALS, name);
      this.#replace();
      lua.setField(GLOBALS, name);
    }
    this.#protectStrings();
    return this.#protectGlobals();
  }

  /** Makes the table on top of the stack read-only. Reading a missing field raises an error. */
  seal(): void {
    this.hasSealed = true;
    this.#refuseMissing();
    this.#replace();
  }

  #refuseMissing(): void {
    const lua = this.#lua;
    lua.api.lua_createtable(lua.state, 0, 1);
    lua.pushFunction(lua.register([refuseMissing]));
    lua.setField(-2, '__index');
    this.#hideMetatable();
    lua.api.lua_setmetatable(lua.state, -2);
  }

  /** Makes scripts read their globals from the table with this registry reference. */
  showGlobals(number: number): void {
    const lua = this.#lua;
    lua.api.lua_getmetatable(lua.state, GLOBALS);
    lua.api.lua_rawgeti(lua.state, REGISTRY, number);
    lua.setField(-2, '__index');
    lua.pop();
  }

  /** Replaces the table on top of the stack with its proxy. */
  #replace(): void {
    const lua = this.#lua;
    const { api, state } = lua;
    api.lua_createtable(state, 0, 0);
    api.lua_createtable(state, 0, 2);
    api.lua_pushvalue(state, -3);
    lua.setField(-2, '__index');
    lua.pushFunction(this.#refuse);
    lua.setField(-2, '__newindex');
    api.lua_setmetatable(state, -2);
    api.lua_pushvalue(state, -2);
    const known = this.hasSealed ? this.#sealed : this.#real;
    known.set(api.lua_topointer(state, -2), api.luaL_ref(state, REGISTRY));
    api.lua_remove(state, -2);
  }

  /** Protects the metatable that all strings share. */
  #protectStrings(): void {
    const lua = this.#lua;
    const { api, state } = lua;
    lua.pushText('');
    api.lua_getmetatable(state, -1);
    lua.pushField(GLOBALS, 'string');
    lua.setField(-2, '__index');
    this.#hideMetatable();
    lua.pop(2);
  }

  /** Makes `getmetatable` return a proxy for the metatable on top of the stack. */
  #hideMetatable(): void {
    this.#lua.api.lua_pushvalue(this.#lua.state, -1);
    this.#replace();
    this.#lua.setField(-2, '__metatable');
  }

  #protectGlobals(): number {
    const lua = this.#lua;
    const { api, state } = lua;
    api.lua_pushvalue(state, GLOBALS);
    this.#refuseMissing();
    api.lua_pushvalue(state, -1);
    const globals = api.luaL_ref(state, REGISTRY);
    this.#replace();
    api.lua_replace(state, GLOBALS);
    api.lua_rawgeti(state, REGISTRY, globals);
    api.lua_pushvalue(state, GLOBALS);
    lua.setField(-2, '_G');
    lua.pop();
    return globals;
  }

  // ---- functions that bypass metatables

  #lead(): void {
    const lua = this.#lua;
    const next = placeOf(lua, '', 'next');
    for (const [library, names] of Object.entries(LOOKING)) {
      this.#override(library, names, (original) => (it) => this.#look(it, original));
    }
    for (const [library, names] of Object.entries(CHANGING)) {
      this.#override(library, names, (original) => (it) => {
        return this.#realOf(it) === undefined ? original(it) : refuseQuietly(it);
      });
    }
    // `pairs` can return the original `next`, because it passes on the real table.
    const pairs = functionOf(lua, '', 'pairs');
    const place = lua.register([(it) => this.#look(it, pairs)]);
    lua.pushFunction(next);
    lua.pushFunction(place, 1);
    lua.setField(GLOBALS, 'pairs');
  }

  #override(
    library: string,
    names: readonly string[],
    change: (original: LuaFunction) => LuaFunction,
  ): void {
    const lua = this.#lua;
    const changed = names.map((name) => [name, change(functionOf(lua, library, name))] as const);
    if (library === '') lua.api.lua_pushvalue(lua.state, GLOBALS);
    else lua.pushLibrary(library);
    lua.setFunctions(Object.fromEntries(changed));
    lua.pop();
  }

  #realOf(lua: Lua): number | undefined {
    const address = addressOf(lua);
    return this.#real.get(address) ?? (this.hasSealed ? this.#sealed.get(address) : undefined);
  }

  #look(lua: Lua, original: LuaFunction): number {
    const real = this.#realOf(lua);
    if (real !== undefined) {
      lua.api.lua_rawgeti(lua.state, REGISTRY, real);
      lua.api.lua_replace(lua.state, 1);
    }
    return original(lua);
  }
}

/** Returns the address of the first argument, or 0 if it is not a table. */
function addressOf(lua: Lua): number {
  return lua.type(1) === TYPE.table ? lua.api.lua_topointer(lua.state, 1) : 0;
}

/** Raises the error without a script position, as Redis's C functions do. */
function refuseQuietly(lua: Lua): never {
  lua.pushText(MODIFIED);
  return lua.throw();
}

function refuseMissing(lua: Lua): never {
  const name = lua.type(2) === TYPE.string ? lua.text(2) : '?';
  return lua.fail(`Script attempted to access nonexistent global variable '${name}'`);
}
