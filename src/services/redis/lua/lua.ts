/**
 * The reference Lua 5.1 interpreter, compiled to WebAssembly. Its entire state is linear memory,
 * which is captured once and restored before each run, so scripts cannot affect each other. A
 * script's steps, memory and call depth are all limited.
 */

import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import { COLLECT, GLOBALS, type LuaApi, type State, TYPE } from './lua-api.js';
import { I32, name, SECTION, section, unsigned, vector } from './module-bytes.js';
import { compileModule, isTrap, type WasmFunction, type WasmModule } from './webassembly.js';

/** The memory is allocated up front and never grows, so views of it stay valid. */
const MEMORY_BYTES = 64 * 1024 * 1024;
const PAGE_BYTES = 64 * 1024;
/** The module stores nothing below this address. */
const STATIC_START = 1024;
/** Scratch space for strings. It uses the low end of the C stack, which never grows that far. */
const SCRATCH_BYTES = 2 * 1024 * 1024;
/** Space for interned names (see `name`), just before the scratch space. */
const NAMES_BYTES = 64 * 1024;
const LENGTH_BYTES = 16;
/** The maximum length of an argument error, which may quote a script's input. */
const WORDS_MAX = 200;
/** The total size of the strings that one script may copy to the JavaScript heap. */
const TEXT_BYTES_MAX = 100_000_000;
const STEPS_UNBOUNDED = 2 ** 31 - 1;
/** A step takes about 3 ns. Work in JavaScript is charged in proportion to its duration. */
const STEPS_OF_CALL = 50;
const STEPS_OF_JUMP = 500;

/** A script exceeded its limit on steps, memory or depth. Lua code cannot catch this error. */
export class LuaLimit extends Error {}

export const TOO_MANY_STEPS = 'it takes too many steps';
const TOO_MUCH_MEMORY = 'it takes too much memory';

/** Work in JavaScript reports its progress after this many steps, or about 2 ms. */
const PROGRESS_STEPS = 100_000;

/** Thrown to emulate `longjmp`, which carries a Lua error to the nearest protected call. */
const JUMP = { jump: true };

/** A copy of the memory in use: static data (`fixed`) and the heap. */
export interface Image {
  readonly fixed: Uint8Array;
  readonly heap: Uint8Array;
}

/** Reads its arguments from the Lua stack, pushes its results and returns their number. */
export type LuaFunction = (lua: Lua) => number;

export class Lua {
  readonly api: LuaApi;
  /** The running coroutine. */
  state: State;
  /** A separate step budget for work done in JavaScript. When it runs out, `steps` is charged. */
  hostSteps = 0;
  /** Called every few milliseconds while a script runs. It must not affect the script. */
  onProgress = (): void => {};
  readonly #main: State;
  readonly #bytes: Uint8Array;
  readonly #words: Int32Array;
  readonly #stackEnd: number;
  readonly #heapStart: number;
  /** The index of the memory word that holds the end of the heap. */
  readonly #heapEnd: number;
  readonly #stackTop: number;
  readonly #names = new Map<string, number>();
  #namesEnd: number;
  #nameAlignment = 1;
  #textBytes = 0;
  #unreportedSteps = 0;
  readonly #scratch: number;

  constructor(module: WasmModule) {
    const api = module.instantiate(this.#imports(module)) as LuaApi;
    this.api = api;
    api.memory.grow((MEMORY_BYTES - api.memory.buffer.byteLength) / PAGE_BYTES);
    const { buffer } = api.memory;
    this.#bytes = new Uint8Array(buffer);
    this.#words = new Int32Array(buffer);
    api.steps.value = STEPS_UNBOUNDED;
    api.emscripten_stack_init();
    this.#stackEnd = api.emscripten_stack_get_end();
    this.#heapStart = api.emscripten_stack_get_base();
    this.#heapEnd = this.#findHeapEnd();
    this.#namesEnd = this.#stackEnd + LENGTH_BYTES;
    this.#scratch = this.#stackEnd + NAMES_BYTES;
    this.#main = api.luaL_newstate();
    this.state = this.#main;
    this.#stackTop = api.stackSave();
  }

  // ---- module imports

  #imports(module: WasmModule): Readonly<Record<string, Readonly<Record<string, unknown>>>> {
    const imports: Record<string, Record<string, unknown>> = {};
    for (const { module: from, name } of module.imports) {
      imports[from] ??= {};
      // Scripts cannot reach files, clocks or the environment. These imports are called only when
      // Lua panics, which happens if it runs out of memory outside a protected call.
      imports[from][name] = () => {
        throw new LuaLimit(TOO_MUCH_MEMORY);
      };
    }
    Object.assign(imports['env'] ?? {}, {
      invoke_vii: (place: number, a: number, b: number) => this.#protect(place, a, b),
      _emscripten_throw_longjmp: () => {
        throw JUMP;
      },
      emscripten_memcpy_js: (to: number, from: number, length: number) => {
        this.charge(length >>> 4);
        this.#bytes.copyWithin(to, from, from + length);
      },
      // The heap cannot grow, so the allocation fails and Lua raises a memory error. The step
      // counter calls this too (`metering.ts`).
      emscripten_resize_heap: () => {
        this.onProgress();
        return 0;
      },
    });
    Object.assign(imports['wasi_snapshot_preview1'] ?? {}, { environ_sizes_get: () => 8 });
    return imports;
  }

  /** Calls a function under `setjmp`, and catches the emulated `longjmp`. */
  #protect(place: number, a: number, b: number): void {
    const { api, state } = this;
    const [stack, depth] = [api.stackSave(), api.depth.value];
    try {
      api.__indirect_function_table.get(place)(a, b);
    } catch (error) {
      if (error !== JUMP) throw error;
      this.charge(STEPS_OF_JUMP);
      this.state = state;
      api.stackRestore(stack);
      api.depth.value = depth;
      api.setThrew(1, 0);
    }
  }

  /**
   * Finds the memory word in which the allocator stores the end of the heap. That word initially
   * holds the heap's base address, and its value increases after a call of `malloc`.
   */
  #findHeapEnd(): number {
    const words = this.#words;
    const found: number[] = [];
    for (let at = STATIC_START / 4; at < this.#stackEnd / 4; at++) {
      if (words[at] === this.#heapStart) found.push(at);
    }
    this.api.__wasm_call_ctors();
    const address = this.api.malloc(64);
    const moved = found.filter((at) => (words[at] as number) >= address + 64);
    this.api.free(address);
    if (moved.length !== 1)
      throw new Error('cannot find the heap pointer: unsupported build of the Lua module');
    return moved[0] as number;
  }

  /** Makes JavaScript functions callable from Lua. Returns the table index of the first one. */
  register(functions: readonly LuaFunction[]): number {
    const table = this.api.__indirect_function_table;
    const wrapped = functions.map((call) => (state: State) => {
      this.charge(STEPS_OF_CALL);
      const before = this.state;
      this.state = state;
      const count = call(this);
      this.state = before;
      return count;
    });
    const first = table.grow(functions.length);
    for (const [at, it] of asModuleFunctions(wrapped).entries()) table.set(first + at, it);
    return first;
  }

  /** Returns the function at an index of the module's function table. */
  functionAt(place: number): WasmFunction {
    return this.api.__indirect_function_table.get(place);
  }

  // ---- limits

  set steps(count: number) {
    this.api.steps.value = count;
  }

  get steps(): number {
    return this.api.steps.value;
  }

  /** Charges steps for JavaScript work. Throws `LuaLimit` if fewer than `reserve` would remain. */
  charge(steps: number, reserve = 0): void {
    this.hostSteps -= steps;
    this.#unreportedSteps += steps;
    if (this.#unreportedSteps > PROGRESS_STEPS) {
      this.#unreportedSteps = 0;
      this.onProgress();
    }
    if (this.hostSteps >= reserve) return;
    const left = this.steps + this.hostSteps;
    if (left < reserve) throw new LuaLimit(TOO_MANY_STEPS);
    if (this.hostSteps < 0) [this.steps, this.hostSteps] = [left, 0];
  }

  /** Converts an exception from the module to a `LuaLimit`. Rethrows any other, which is a bug. */
  explain(error: unknown): LuaLimit {
    if (error instanceof LuaLimit) return error;
    if (isTrap(error)) {
      return new LuaLimit(this.steps === 0 ? TOO_MANY_STEPS : 'it nests too deep');
    }
    // A string exceeded V8's maximum length. (The depth limit prevents a stack overflow.)
    if (error instanceof RangeError) return new LuaLimit(TOO_MUCH_MEMORY);
    throw error;
  }

  // ---- memory

  capture(): Image {
    this.api.lua_gc(this.#main, COLLECT, 0);
    const heapEnd = this.#words[this.#heapEnd] as number;
    return {
      fixed: this.#bytes.slice(STATIC_START, this.#stackEnd),
      heap: this.#bytes.slice(this.#heapStart, heapEnd),
    };
  }

  restore({ fixed, heap }: Image): void {
    // The calls into the module below consume steps too.
    this.steps = STEPS_UNBOUNDED;
    const used = this.#words[this.#heapEnd] as number;
    this.#bytes.set(fixed, STATIC_START);
    this.#bytes.set(heap, this.#heapStart);
    const end = this.#heapStart + heap.length;
    if (used > end) this.#bytes.fill(0, end, used);
    this.state = this.#main;
    this.api.stackRestore(this.#stackTop);
    this.api.depth.value = 0;
    this.#textBytes = 0;
    this.hostSteps = 0;
  }

  // ---- strings, with one character per byte

  /** Interns a C string and returns its address. For fixed names only, never for script input. */
  name(text: string): number {
    const known = this.#names.get(text);
    if (known !== undefined) return known;
    const address = this.#namesEnd;
    this.#namesEnd += Math.ceil((text.length + 1) / this.#nameAlignment) * this.#nameAlignment;
    if (this.#namesEnd > this.#scratch) throw new Error('the space for interned Lua names is full');
    this.#bytes.set(bytesOf(text), address);
    this.#bytes[address + text.length] = 0;
    this.#names.set(text, address);
    return address;
  }

  /**
   * Interns the remaining fixed names before any script runs, and aligns all names interned later.
   * The address of a later name depends on which scripts the replica has run. Alignment makes
   * `strlen` and `memcpy` take the same number of steps on every replica despite that.
   */
  settleNames(texts: readonly string[]): void {
    for (const text of texts) this.name(text);
    this.#nameAlignment = 16;
  }

  /**
   * Returns a view of a string on the Lua stack. The view is valid until the next Lua call. A
   * number at that position is converted to a string in place.
   */
  bytes(at: number): Uint8Array {
    const address = this.api.lua_tolstring(this.state, at, this.#stackEnd);
    return this.#bytes.subarray(address, address + (this.#words[this.#stackEnd >> 2] as number));
  }

  text(at: number): string {
    const bytes = this.bytes(at);
    this.charge(bytes.length >>> 1);
    this.#textBytes += bytes.length;
    if (this.#textBytes > TEXT_BYTES_MAX) throw new LuaLimit(TOO_MUCH_MEMORY);
    return stringOf(bytes);
  }

  pushBytes(bytes: Uint8Array): void {
    const length = bytes.length;
    this.charge(length >>> 4);
    const isShort = length <= SCRATCH_BYTES;
    const address = isShort ? this.#scratch : this.#allocate(length);
    this.#bytes.set(bytes, address);
    this.api.lua_pushlstring(this.state, address, length);
    if (!isShort) this.api.free(address);
  }

  pushText(text: string): void {
    const { length } = text;
    if (length > SCRATCH_BYTES) {
      this.pushBytes(bytesOf(text));
      return;
    }
    this.charge(length >>> 1);
    const [bytes, scratch] = [this.#bytes, this.#scratch];
    for (let at = 0; at < length; at++) bytes[scratch + at] = text.charCodeAt(at);
    this.api.lua_pushlstring(this.state, scratch, length);
  }

  #allocate(length: number): number {
    const address = this.api.malloc(length);
    if (address === 0) throw new LuaLimit(TOO_MUCH_MEMORY);
    return address;
  }

  /** Compiles source and pushes the function. On failure, pushes the error and returns false. */
  load(source: Uint8Array, name: string): boolean {
    const address = this.#allocate(source.byteLength + 1);
    this.#bytes.set(source, address);
    const failed = this.api.luaL_loadbuffer(
      this.state,
      address,
      source.byteLength,
      this.name(name),
    );
    this.api.free(address);
    return failed === 0;
  }

  // ---- the stack

  get top(): number {
    return this.api.lua_gettop(this.state);
  }

  pop(count = 1): void {
    this.api.lua_settop(this.state, -count - 1);
  }

  type(at: number): number {
    return this.api.lua_type(this.state, at);
  }

  number(at: number): number {
    return this.api.lua_tonumber(this.state, at);
  }

  pushNumber(value: number): void {
    this.api.lua_pushnumber(this.state, value);
  }

  pushBoolean(value: boolean): void {
    this.api.lua_pushboolean(this.state, value ? 1 : 0);
  }

  /** Pushes a field of the table at index `table`, without invoking metamethods. */
  pushRawField(table: number, name: string): void {
    const at = table < 0 ? table - 1 : table;
    this.pushText(name);
    this.api.lua_rawget(this.state, at);
  }

  pushField(table: number, name: string): void {
    this.api.lua_getfield(this.state, table, this.name(name));
  }

  /** Pops a value and stores it in a field of the table at index `table`. */
  setField(table: number, name: string): void {
    this.api.lua_setfield(this.state, table, this.name(name));
  }

  pushFunction(place: number, upvalues = 0): void {
    this.api.lua_pushcclosure(this.state, place, upvalues);
  }

  hasRoom(count: number): boolean {
    return this.api.lua_checkstack(this.state, count) !== 0;
  }

  /** Raises a Lua error whose message starts with the current position in the script. */
  fail(words: string): never {
    this.api.luaL_where(this.state, 1);
    this.pushText(words);
    this.api.lua_concat(this.state, 2);
    return this.throw();
  }

  /** Raises the value on top of the stack as a Lua error. */
  throw(): never {
    this.api.lua_error(this.state);
    throw new Error('lua_error returned unexpectedly');
  }

  failArgument(at: number, words: string): never {
    this.#bytes.set(bytesOf(`${words.slice(0, WORDS_MAX)}\0`), this.#scratch);
    this.api.luaL_argerror(this.state, at, this.#scratch);
    throw new Error('luaL_argerror returned unexpectedly');
  }

  /** Adds the functions to the table on top of the stack. */
  setFunctions(functions: Readonly<Record<string, LuaFunction>>): void {
    const first = this.register(Object.values(functions));
    for (const [at, name] of Object.keys(functions).entries()) {
      this.pushFunction(first + at);
      this.setField(-2, name);
    }
  }

  /** Pushes the global table of this name, creating it if necessary. */
  pushLibrary(name: string): void {
    this.pushField(GLOBALS, name);
    if (this.type(-1) === TYPE.table) return;
    this.pop();
    this.api.lua_createtable(this.state, 0, 0);
    this.api.lua_pushvalue(this.state, -1);
    this.setField(GLOBALS, name);
  }
}

// Converts JavaScript functions to WebAssembly functions. A function table accepts only functions
// that a module exports, so a small generated module imports and re-exports them.

const MAGIC = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
const FUNCTION = 0;
const FUNCTION_TYPE = 0x60;

/** Each function must have the signature `(i32) -> i32`. */
function asModuleFunctions(functions: readonly WasmFunction[]): readonly WasmFunction[] {
  const names = functions.map((_, at) => `f${at}`);
  const takesAndGives = [FUNCTION_TYPE, ...vector([[I32]]), ...vector([[I32]])];
  const module = compileModule(
    Uint8Array.from([
      ...MAGIC,
      ...section(SECTION.type, vector([takesAndGives])),
      ...section(
        SECTION.import,
        vector(names.map((it) => [...name('host'), ...name(it), FUNCTION, 0])),
      ),
      ...section(
        SECTION.export,
        vector(names.map((it, at) => [...name(it), FUNCTION, ...unsigned(at)])),
      ),
    ]),
  );
  const host = Object.fromEntries(functions.map((it, at) => [names[at], it]));
  const exported = module.instantiate({ host }) as Readonly<Record<string, WasmFunction>>;
  return names.map((it) => exported[it] as WasmFunction);
}
