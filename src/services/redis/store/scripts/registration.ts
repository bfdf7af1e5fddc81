/**
 * The environment in which a function library is loaded. It offers `redis.register_function` but no
 * access to keys, time or randomness, so loading gives the same memory image on every replica.
 */
import type { Lua } from '../../lua/lua.js';
import { REGISTRY, TYPE } from '../../lua/lua-api.js';
import type { ReadOnlyTables } from '../../lua/read-only.js';
import { log, raise, setConstants } from './redis-api.js';
import { BAD_NAME, FLAGS, isName } from './shebang.js';

export interface Registered {
  readonly name: string;
  /** The registry reference of the Lua function. */
  readonly number: number;
  readonly description: string | undefined;
  readonly flags: ReadonlySet<string>;
}

type Given = { -readonly [Field in keyof Registered]?: Registered[Field] };

const REGISTER = 'redis.register_function';

export class Registration {
  /** The registry reference of the globals that a library sees while it loads. */
  readonly globals: number;
  /** The functions registered so far, by lower-case name. Undefined unless a library is loading. */
  #functions: Map<string, Registered> | undefined;

  constructor(lua: Lua, tables: ReadOnlyTables) {
    const { api, state } = lua;
    api.lua_createtable(state, 0, 1);
    api.lua_createtable(state, 0, 0);
    lua.setFunctions({ register_function: (it) => this.#register(it), log });
    setConstants(lua);
    tables.seal();
    lua.setField(-2, 'redis');
    tables.seal();
    this.globals = api.luaL_ref(state, REGISTRY);
  }

  /** Calls `load` and collects the functions that it registers in `functions`. */
  collect<T>(functions: Map<string, Registered>, load: () => T): T {
    this.#functions = functions;
    try {
      return load();
    } finally {
      this.#functions = undefined;
    }
  }

  #register(lua: Lua): number {
    const functions = this.#functions;
    if (functions === undefined) {
      return raise(lua, `ERR ${REGISTER} can only be called on FUNCTION LOAD command`);
    }
    if (lua.top < 1 || lua.top > 2) raise(lua, `ERR wrong number of arguments to ${REGISTER}`);
    const given = lua.top === 1 ? readNamed(lua) : readPlaced(lua);
    const { name, number, description, flags = new Set<string>() } = given;
    if (name === undefined) raise(lua, `ERR ${REGISTER} must get a function name argument`);
    if (number === undefined) raise(lua, `ERR ${REGISTER} must get a callback argument`);
    if (!isName(name)) raise(lua, `ERR ${BAD_NAME}`);
    if (functions.has(name.toLowerCase())) raise(lua, 'ERR Function already exists in the library');
    functions.set(name.toLowerCase(), { name, number, description, flags });
    return 0;
  }
}

function readPlaced(lua: Lua): Given {
  const name = textAt(lua, 1, 'first argument');
  return { name, number: keepFunction(lua, 'second argument') };
}

function readNamed(lua: Lua): Given {
  if (lua.type(1) !== TYPE.table) {
    const words = 'is only applicable to Lua table (representing named arguments).';
    raise(lua, `ERR calling ${REGISTER} with a single argument ${words}`);
  }
  const given: Given = {};
  lua.api.lua_pushnil(lua.state);
  while (lua.api.lua_next(lua.state, 1) !== 0) {
    const field = lua.type(-2) === TYPE.string ? lua.text(-2).toLowerCase() : '';
    const what = `${field} argument given`;
    if (field === 'function_name') given.name = textAt(lua, -1, what);
    else if (field === 'description') given.description = textAt(lua, -1, what);
    else if (field === 'callback') given.number = keepFunction(lua, what);
    else if (field === 'flags') given.flags = readFlags(lua);
    else raise(lua, `ERR unknown argument given to ${REGISTER}`);
    lua.pop();
  }
  return given;
}

function textAt(lua: Lua, at: number, what: string): string {
  const isText = lua.api.lua_isstring(lua.state, at) !== 0;
  return isText ? lua.text(at) : raise(lua, `ERR ${what} to ${REGISTER} must be a string`);
}

/** Stores the function on top of the stack in the registry and returns its reference. */
function keepFunction(lua: Lua, what: string): number {
  if (lua.type(-1) !== TYPE.function) raise(lua, `ERR ${what} to ${REGISTER} must be a function`);
  lua.api.lua_pushvalue(lua.state, -1);
  return lua.api.luaL_ref(lua.state, REGISTRY);
}

function readFlags(lua: Lua): ReadonlySet<string> {
  if (lua.type(-1) !== TYPE.table) {
    raise(lua, `ERR flags argument to ${REGISTER} must be a table representing function flags`);
  }
  const flags = new Set<string>();
  const count = lua.api.lua_objlen(lua.state, -1);
  for (let at = 1; at <= count; at++) {
    lua.api.lua_rawgeti(lua.state, -1, at);
    const flag = lua.type(-1) === TYPE.string ? lua.text(-1).toLowerCase() : '';
    if (!FLAGS.has(flag)) raise(lua, 'ERR unknown flag given');
    flags.add(flag);
    lua.pop();
  }
  return flags;
}
