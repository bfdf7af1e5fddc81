/**
 * Executes Lua scripts deterministically. Every run starts from a memory image that contains the
 * compiled script and no trace of earlier runs. All replicas therefore compute the same result, and
 * one engine can serve all keyspaces of a thread.
 *
 * The exact bytes of that image and the step accounting are part of the log format. They determine
 * the order of `pairs`, and how far a script gets before it hits the step limit.
 */

import { sha1 } from '../../../../../actors/codec/sha1.js';
import { openBit } from '../../lua/bit.js';
import { Json } from '../../lua/json.js';
import { type Image, Lua } from '../../lua/lua.js';
import { GLOBALS, REGISTRY, TYPE } from '../../lua/lua-api.js';
import { openMsgpack } from '../../lua/msgpack.js';
import { ScriptRandom } from '../../lua/random.js';
import { ReadOnlyTables } from '../../lua/read-only.js';
import { openLibrary, openStandard } from '../../lua/standard.js';
import { openStruct } from '../../lua/struct.js';
import { compileModule } from '../../lua/webassembly.js';
import { NO_FUNCTION } from '../errors.js';
import type { ErrorReply, Reply } from '../reply.js';
import type { Argv } from '../request.js';
import { RedisApi, type ScriptCalls } from './redis-api.js';
import { type Registered, Registration } from './registration.js';
import { readLibraryHead, readShebang } from './shebang.js';
import { SourceCache } from './source-cache.js';
import { onOneLine, ReplyReader } from './values.js';

/**
 * The step limit of a script. A step takes a few nanoseconds, so a script blocks its replica for
 * less than an election timeout.
 *
 * Libraries such as `cmsgpack` get a second budget of the same size, because one of Redis's tests
 * needs it. A script can no longer call commands once its total use of both budgets exceeds this
 * limit.
 */
const STEPS_MAX = 50_000_000;
/**
 * The size limit of the script cache, and also of the library cache. A short script takes about 60
 * KB.
 */
const CACHE_BYTES_MAX = 8 * 1024 * 1024;

/** The maximum heap of a loaded library. Every function call starts by copying it. */
const LIBRARY_HEAP_BYTES_MAX = 4 * 1024 * 1024;

const CHUNK = '@user_script';
const LIBRARY_CHUNK = '@user_function';

const WRITING_SCRIPT: ErrorReply = {
  error: 'ERR Can not execute a script with write flag using *_ro command.',
};

/**
 * Adds the source and line number to an error. If a C function raised the error, the handler uses
 * the position of that function's caller.
 */
const ERROR_HANDLER = `
local getinfo = debug.getinfo
return function(failure)
  local place = getinfo(2, 'nSl')
  if place and place.what == 'C' then place = getinfo(3, 'nSl') end
  if type(failure) ~= 'table' then failure = { err = 'ERR ' .. tostring(failure) } end
  if place then
    failure.source = place.source
    failure.line = place.currentline
  end
  return failure
end`;

interface Compiled {
  /** The name in error messages: the SHA-1 of a script, or the name of a function. */
  readonly name: string;
  /** The registry reference of the Lua function. */
  readonly number: number;
  readonly image: Image;
  /** See `Shebang`. */
  readonly flags: ReadonlySet<string> | undefined;
}

export interface Library {
  readonly name: string;
  readonly source: Uint8Array;
  /** The library's functions, by lower-case name. */
  readonly functions: ReadonlyMap<string, Registered>;
}

type Loaded = Omit<Library, 'source'> & { readonly image: Image };

export interface ScriptRun {
  readonly source: Uint8Array;
  /** If set, `source` is a library, and the engine calls the library's function of this name. */
  readonly functionName?: string | undefined;
  /** Set while memory or disk is low: the error for commands that would add data. */
  readonly shortage?: ErrorReply | undefined;
  readonly keys: Argv;
  readonly args: Argv;
  /** The seed of `math.random`, an unsigned 32-bit integer. */
  readonly random: number;
  readonly calls: ScriptCalls;
  /** True if the script is not allowed to write. */
  readonly isReading: boolean;
  /** The step limit of a trial run. Defaults to the engine's limit. */
  readonly steps?: number | undefined;
}

export class ScriptEngine {
  readonly #stepsMax: number;
  readonly #lua: Lua;
  readonly #json = new Json();
  readonly #random = new ScriptRandom();
  readonly #redis: RedisApi;
  /** The registry references of the globals table and of the error handler. */
  readonly #globals: number;
  readonly #handler: number;
  readonly #base: Image;
  readonly #libraryBase: Image;
  readonly #compiled = new SourceCache<Compiled>(CACHE_BYTES_MAX);
  readonly #loaded = new SourceCache<Loaded>(CACHE_BYTES_MAX);
  readonly #tables: ReadOnlyTables;
  readonly #registration: Registration;

  /** `module` is the WebAssembly binary of the interpreter; see `lua/module.ts`. */
  constructor(module: Uint8Array, stepsMax = STEPS_MAX, onProgress = (): void => {}) {
    this.#stepsMax = stepsMax;
    const lua = new Lua(compileModule(module));
    this.#lua = lua;
    lua.onProgress = onProgress;
    openStandard(lua);
    this.#random.open(lua);
    openBit(lua);
    this.#json.open(lua);
    openMsgpack(lua);
    openStruct(lua);
    this.#redis = new RedisApi(lua, stepsMax);
    this.#redis.open();
    this.#handler = makeHandler(lua);
    this.#tables = new ReadOnlyTables(lua);
    this.#globals = this.#tables.protect();
    lua.api.lua_settop(lua.state, 0);
    this.#base = lua.capture();
    lua.settleNames([CHUNK, 'KEYS', 'ARGV', 'ok', 'err']);
    this.#registration = new Registration(lua, this.#tables);
    this.#libraryBase = lua.capture();
  }

  /** The memory used by cached scripts and libraries. */
  get cachedBytes(): number {
    return this.#compiled.sizeBytes + this.#loaded.sizeBytes;
  }

  /** Compiles a script. Returns its SHA-1, or the compile error. */
  load(source: Uint8Array): string | ErrorReply {
    const compiled = this.#compile(source);
    return 'error' in compiled ? compiled : compiled.name;
  }

  /** Loads a library. Returns the functions that it registers, or the error. */
  library(source: Uint8Array): Library | ErrorReply {
    const loaded = this.#load(source);
    return 'error' in loaded ? loaded : { name: loaded.name, functions: loaded.functions, source };
  }

  run(script: ScriptRun): Reply {
    const compiled = this.#find(script);
    if ('error' in compiled) return compiled;
    const { flags } = compiled;
    const isReading = flags?.has('no-writes') ?? script.isReading;
    if (script.isReading && !isReading) return WRITING_SCRIPT;
    const shortage = isReading || flags?.has('allow-oom') ? undefined : script.shortage;
    // While memory or disk is low, reject a script before it runs if it declares flags that include
    // neither `no-writes` nor `allow-oom`.
    if (shortage !== undefined && flags !== undefined) return shortage;
    const lua = this.#lua;
    // One log entry can hold many short scripts.
    lua.onProgress();
    this.#json.reset();
    this.#random.seed(script.random);
    this.#redis.begin(script.calls, isReading, shortage);
    this.#tables.hasSealed = script.functionName !== undefined;
    lua.restore(compiled.image);
    lua.steps = script.steps ?? this.#stepsMax;
    lua.hostSteps = this.#stepsMax;
    try {
      return this.#execute(compiled, script);
    } catch (error) {
      const { message } = lua.explain(error);
      return { error: `ERR Error running script ${compiled.name}, ${message}; its writes stay` };
    }
  }

  #execute({ name, number }: Compiled, { keys, args, functionName }: ScriptRun): Reply {
    const lua = this.#lua;
    const { api, state } = lua;
    // A script gets `KEYS` and `ARGV` as globals. A function gets them as arguments.
    const isScript = functionName === undefined;
    if (isScript) {
      api.lua_rawgeti(state, REGISTRY, this.#globals);
      this.#pushWords(keys);
      lua.setField(-2, 'KEYS');
      this.#pushWords(args);
      lua.setField(-2, 'ARGV');
      lua.pop();
    }
    api.lua_rawgeti(state, REGISTRY, this.#handler);
    api.lua_rawgeti(state, REGISTRY, number);
    if (!isScript) for (const words of [keys, args]) this.#pushWords(words);
    if (api.lua_pcall(state, isScript ? 0 : 2, 1, 1) !== 0) return this.#errorOf(name);
    return new ReplyReader(lua, this.#redis.version).read();
  }

  #pushWords(words: Argv): void {
    const lua = this.#lua;
    lua.api.lua_createtable(lua.state, words.length, 0);
    for (const [at, word] of words.entries()) {
      lua.pushBytes(word);
      lua.api.lua_rawseti(lua.state, -2, at + 1);
    }
  }

  /** Converts the Lua error on top of the stack to an error reply. */
  #errorOf(name: string): ErrorReply {
    const lua = this.#lua;
    if (lua.type(-1) !== TYPE.table) {
      const isText = lua.api.lua_isstring(lua.state, -1) !== 0;
      const words = isText ? lua.text(-1).slice(0, 100) : 'execution failure';
      return { error: onOneLine(`ERR Error running script ${name}, ${words}`) };
    }
    const fields = ['err', 'source', 'line'].map((field) => {
      lua.pushRawField(-1, field);
      const text = lua.api.lua_isstring(lua.state, -1) === 0 ? undefined : lua.text(-1);
      lua.pop();
      return text;
    });
    const [words = '', source, line] = fields;
    const isPlaced = source !== undefined && line !== undefined;
    const place = isPlaced ? ` script: ${name}, on ${source}:${line}.` : '';
    return { error: onOneLine(words + place) };
  }

  // ---- compiling

  #find({ source, functionName }: ScriptRun): Compiled | ErrorReply {
    if (functionName === undefined) return this.#compile(source);
    const loaded = this.#load(source);
    if ('error' in loaded) return loaded;
    const found = loaded.functions.get(functionName.toLowerCase());
    return found === undefined ? NO_FUNCTION : { ...found, image: loaded.image };
  }

  #compile(source: Uint8Array): Compiled | ErrorReply {
    return this.#compiled.get(source, () => this.#compileAnew(source));
  }

  #load(source: Uint8Array): Loaded | ErrorReply {
    return this.#loaded.get(source, () => this.#loadAnew(source));
  }

  #loadAnew(source: Uint8Array): Loaded | ErrorReply {
    const lua = this.#lua;
    const head = readLibraryHead(source);
    if (typeof head === 'string') return { error: `ERR ${head}` };
    this.#tables.hasSealed = true;
    lua.restore(this.#libraryBase);
    lua.steps = this.#stepsMax;
    try {
      if (!lua.load(head.source, LIBRARY_CHUNK)) {
        return { error: onOneLine(`ERR Error compiling function: ${lua.text(-1)}`) };
      }
      const functions = new Map<string, Registered>();
      this.#tables.showGlobals(this.#registration.globals);
      const run = (): number => lua.api.lua_pcall(lua.state, 0, 0, 0);
      if (this.#registration.collect(functions, run) !== 0) {
        const isText = lua.type(-1) === TYPE.string;
        return notRegistered(isText ? `ERR ${lua.text(-1)}` : this.#errorOf(head.name).error);
      }
      if (functions.size === 0) return { error: 'ERR No functions registered' };
      this.#tables.showGlobals(this.#globals);
      const image = lua.capture();
      if (image.heap.byteLength <= LIBRARY_HEAP_BYTES_MAX)
        return { name: head.name, functions, image };
      return notRegistered('ERR it takes too much memory');
    } catch (error) {
      const { message } = lua.explain(error);
      return notRegistered(`ERR ${lua.steps === 0 ? 'FUNCTION LOAD timeout' : message}`);
    }
  }

  #compileAnew(source: Uint8Array): Compiled | ErrorReply {
    const lua = this.#lua;
    const shebang = readShebang(source);
    if (typeof shebang === 'string') return { error: `ERR ${shebang}` };
    lua.restore(this.#base);
    lua.steps = this.#stepsMax;
    try {
      if (!lua.load(shebang.source, CHUNK)) {
        return { error: onOneLine(`ERR Error compiling script (new function): ${lua.text(-1)}`) };
      }
      const number = lua.api.luaL_ref(lua.state, REGISTRY);
      return { name: sha1(source), number, image: lua.capture(), flags: shebang.flags };
    } catch (error) {
      const { message } = lua.explain(error);
      return { error: `ERR Error compiling script (new function): ${message}` };
    }
  }
}

function notRegistered(words: string): ErrorReply {
  return { error: onOneLine(`ERR Error registering functions: ${words}`) };
}

/** Compiles the error handler and returns its registry reference. */
function makeHandler(lua: Lua): number {
  const { api, state } = lua;
  openLibrary(lua, 'debug', api.luaopen_debug);
  const source = Uint8Array.from(ERROR_HANDLER, (letter) => letter.charCodeAt(0));
  if (!lua.load(source, '@error_handler')) throw new Error(lua.text(-1));
  api.lua_call(state, 0, 1);
  const handler = api.luaL_ref(state, REGISTRY);
  api.lua_pushnil(state);
  lua.setField(GLOBALS, 'debug');
  return handler;
}
