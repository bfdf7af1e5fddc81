/**
 * Tables that scripts can read and not change. Redis has a mark for them in its own Lua; ours has
 * not, so scripts are given an empty table in the place of each, which reads from the real one and
 * refuses to be written to. Functions that look into a table are led to the real one.
 */
import type { Lua, LuaFunction } from './lua.js';
import { GLOBALS, REGISTRY, TYPE } from './lua-api.js';
import { functionOf, placeOf } from './standard.js';

const LIBRARIES = [
  ...['string', 'table', 'math', 'redis'],
  ...['bit', 'cjson', 'cmsgpack', 'struct'],
];

/** Functions whose first argument is a table that they look into, or change. */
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
  /** By the address of what stands for a table: the number of the real one in the registry. */
  readonly #real = new Map<number, number>();
  /** The same for what `seal` made. In a memory without them other tables have their addresses. */
  readonly #sealed = new Map<number, number>();
  /** Whether the memory in use has those. */
  hasSealed = false;
  readonly #refuse: number;

  constructor(lua: Lua) {
    this.#lua = lua;
    this.#refuse = lua.register([(it) => it.fail(MODIFIED)]);
  }

  /**
   * Makes all that is there now read-only. Gives the number of the table of globals in the
   * registry, for what the host sets.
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

  /** The table on top of the stack becomes read-only, and to read what it lacks is an error. */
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

  /** Scripts find their globals in the table that has this number in the registry. */
  showGlobals(number: number): void {
    const lua = this.#lua;
    lua.api.lua_getmetatable(lua.state, GLOBALS);
    lua.api.lua_rawgeti(lua.state, REGISTRY, number);
    lua.setField(-2, '__index');
    lua.pop();
  }

  /** Puts what stands for the table on top of the stack in its place. */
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

  /** The metatable of all strings. */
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

  /** Scripts see something else in the place of the metatable on top of the stack. */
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

  // ---- functions that see through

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
    // It gives `next` to the loop, which then has a real table already.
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

/** Where the table is that is the first argument; 0: it is none. */
function addressOf(lua: Lua): number {
  return lua.type(1) === TYPE.table ? lua.api.lua_topointer(lua.state, 1) : 0;
}

/** Without the place in the script, as Redis's C functions say it. */
function refuseQuietly(lua: Lua): never {
  lua.pushText(MODIFIED);
  return lua.throw();
}

function refuseMissing(lua: Lua): never {
  const name = lua.type(2) === TYPE.string ? lua.text(2) : '?';
  return lua.fail(`Script attempted to access nonexistent global variable '${name}'`);
}
