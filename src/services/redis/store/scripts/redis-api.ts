/** The `redis` table that scripts use: `redis.call`, `redis.error_reply` and so on. */
import { bytesOf } from '../../../../../actors/codec/byte-strings.js';
import { sha1 } from '../../../../../actors/codec/sha1.js';
import type { Lua, LuaFunction } from '../../lua/lua.js';
import { TYPE } from '../../lua/lua-api.js';
import { exactText } from '../../lua/number-text.js';
import { placeOf } from '../../lua/standard.js';
import { nestedCommandOf } from '../commands.js';
import { type ErrorReply, isError, type Reply } from '../reply.js';
import type { Argv } from '../request.js';
import { pushError, pushReply } from './values.js';

/** Executes the commands that a script calls. */
export interface ScriptCalls {
  /** Arguments and bulk strings in the reply are views, valid only until the next change. */
  execute(argv: Argv, caller: RedisApi): Reply;
}

const CONSTANTS: Readonly<Record<string, number | string>> = {
  ...{ LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 },
  ...{ REPL_NONE: 0, REPL_AOF: 1, REPL_SLAVE: 2, REPL_REPLICA: 2, REPL_ALL: 3 },
  ...{ REDIS_VERSION: '7.0.15', REDIS_VERSION_NUM: 0x070_00f },
};

/** The base cost of a command, in steps. */
const STEPS_OF_CALL = 200;
const BYTES_OF_STEP = 16;
const STEPS_OF_HASH = 500;

export class RedisApi {
  /** True if the script is not allowed to write. */
  isReading = false;
  /** If set, the error for a command that adds data, unless the script has already written. */
  shortage: ErrorReply | undefined;
  #calls: ScriptCalls | undefined;
  /** The RESP version for converting replies and return values (`redis.setresp`). */
  version = 2;
  /** The function table index of `string.format`. */
  #format = 0;
  readonly #lua: Lua;
  readonly #reserve: number;

  /** A script cannot call commands once it has fewer than `reserve` steps left. */
  constructor(lua: Lua, reserve: number) {
    this.#reserve = reserve;
    this.#lua = lua;
  }

  /** Resets the per-script state. Called before each run. */
  begin(calls: ScriptCalls, isReading: boolean, shortage: ErrorReply | undefined): void {
    this.shortage = shortage;
    this.#calls = calls;
    this.isReading = isReading;
    this.version = 2;
  }

  /** Consumes steps from the script's budget. */
  charge(steps: number): void {
    this.#lua.charge(steps, this.#reserve);
  }

  open(): void {
    const lua = this.#lua;
    this.#format = placeOf(lua, 'string', 'format');
    lua.pushLibrary('redis');
    lua.setFunctions({
      call: (it) => this.#call(it, true),
      pcall: (it) => this.#call(it, false),
      error_reply: errorReply,
      status_reply: statusReply,
      sha1hex,
      log,
      setresp: (it) => this.#setVersion(it),
      set_repl: setReplication,
      replicate_commands: pushTrue,
      acl_check_cmd: mayCall,
      breakpoint: (it) => {
        it.pushBoolean(false);
        return 1;
      },
      debug: () => 0,
    });
    setConstants(lua);
    lua.pop();
  }

  #call(lua: Lua, isRaising: boolean): number {
    const argv = this.#wordsOf(lua);
    if (typeof argv === 'string') pushError(lua, argv);
    else {
      const reply = this.#execute(argv);
      pushReply(lua, reply, this.version);
      if (!isError(reply)) return 1;
    }
    return isRaising ? lua.throw() : 1;
  }

  #execute(argv: Argv): Reply {
    let sizeBytes = 0;
    for (const { length } of argv) sizeBytes += length;
    this.charge(STEPS_OF_CALL + argv.length + Math.floor(sizeBytes / BYTES_OF_STEP));
    return (this.#calls as ScriptCalls).execute(argv, this);
  }

  /** Reads the command from the Lua stack. Returns an error text if an argument is invalid. */
  #wordsOf(lua: Lua): Argv | string {
    const count = lua.top;
    if (count === 0) return 'ERR Please specify at least one argument for this redis lib call';
    const argv = new Array<Uint8Array>(count);
    for (let at = 0; at < count; at++) {
      const type = lua.type(at + 1);
      if (type === TYPE.string) argv[at] = lua.bytes(at + 1);
      else if (type === TYPE.number) {
        argv[at] = bytesOf(exactText(lua, this.#format, lua.number(at + 1)));
      } else return 'ERR Lua redis lib command arguments must be strings or integers';
    }
    return argv;
  }

  #setVersion(lua: Lua): number {
    if (lua.top !== 1) return raise(lua, 'ERR redis.setresp() requires one argument.');
    const version = Math.trunc(lua.number(1));
    if (version !== 2 && version !== 3) return raise(lua, 'ERR RESP version must be 2 or 3.');
    this.version = version;
    return 0;
  }
}

/** Adds constants such as `LOG_DEBUG` to the table on top of the stack. */
export function setConstants(lua: Lua): void {
  for (const [name, value] of Object.entries(CONSTANTS)) {
    if (typeof value === 'number') lua.pushNumber(value);
    else lua.pushText(value);
    lua.setField(-2, name);
  }
}

export function raise(lua: Lua, words: string): never {
  pushError(lua, words);
  return lua.throw();
}

const pushTrue: LuaFunction = (lua) => {
  lua.pushBoolean(true);
  return 1;
};

/** `redis.acl_check_cmd`. There are no ACLs, so every known command is allowed. */
const mayCall: LuaFunction = (lua) => {
  const name = lua.api.lua_isstring(lua.state, 1) === 0 ? new Uint8Array() : lua.bytes(1);
  if (nestedCommandOf([name]) !== undefined) return pushTrue(lua);
  return raise(lua, 'ERR Invalid command passed to redis.acl_check_cmd()');
};

const WRONG_ARGUMENTS = 'ERR wrong number or type of arguments';

function isOneString(lua: Lua): boolean {
  return lua.top === 1 && lua.type(1) === TYPE.string;
}

/** `redis.error_reply`. The first word is the prefix. A single word gets the prefix `ERR`. */
const errorReply: LuaFunction = (lua) => {
  if (!isOneString(lua)) pushError(lua, WRONG_ARGUMENTS);
  else {
    const words = lua
      .text(1)
      .replace(/^-/, '')
      .replace(/^[\r\n]+|[\r\n]+$/g, '');
    pushError(lua, words.includes(' ') ? words : `ERR ${words}`);
  }
  return 1;
};

const statusReply: LuaFunction = (lua) => {
  if (!isOneString(lua)) pushError(lua, WRONG_ARGUMENTS);
  else {
    lua.api.lua_createtable(lua.state, 0, 1);
    lua.api.lua_pushvalue(lua.state, 1);
    lua.setField(-2, 'ok');
  }
  return 1;
};

const sha1hex: LuaFunction = (lua) => {
  if (lua.top !== 1) return raise(lua, 'ERR wrong number of arguments');
  const isText = lua.api.lua_isstring(lua.state, 1) !== 0;
  const bytes = isText ? lua.bytes(1) : new Uint8Array();
  lua.charge(STEPS_OF_HASH + 2 * bytes.byteLength);
  lua.pushText(sha1(bytes));
  return 1;
};

/**
 * `redis.log` only validates its arguments. It logs nothing, because a script runs on every replica
 * and again on replay.
 */
export const log: LuaFunction = (lua) => {
  if (lua.top < 2) return raise(lua, 'ERR redis.log() requires two arguments or more.');
  if (lua.api.lua_isnumber(lua.state, 1) === 0) {
    return raise(lua, 'ERR First argument must be a number (log level).');
  }
  const level = Math.trunc(lua.number(1));
  return level < 0 || level > 3 ? raise(lua, 'ERR Invalid debug level.') : 0;
};

/** `redis.set_repl` only validates its argument. Writes are always replicated. */
const setReplication: LuaFunction = (lua) => {
  if (lua.top !== 1) return raise(lua, 'ERR redis.set_repl() requires two arguments.');
  const isKnown = (Math.trunc(lua.number(1)) & ~3) === 0;
  const words = 'Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.';
  return isKnown ? 0 : raise(lua, `ERR ${words}`);
};
