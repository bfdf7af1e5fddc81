/**
 * A user's Go program, compiled to WebAssembly. Go's runtime has one thread there, and gets its
 * clock, timers and random numbers from its host, so a simulator can replay it exactly. The files
 * of this folder know nothing about Raft.
 */
import { compileModule, type WasmModule } from '../../../services/redis/lua/webassembly.js';

/** The result of a build. It is plain data, so that worker threads and pages can receive it. */
export interface GoProgram {
  /** The module, in base64. */
  readonly wasm: string;
  /** The text of wasm_exec, from the Go installation that has built the module. */
  readonly runtime: string;
  /** The variables that a page has. The command adds only those that the program has read. */
  readonly environment: Readonly<Record<string, string>>;
  /** The user's own files, each with its folder, such as `raft/raft.go`. */
  readonly files: readonly string[];
}

/** The loops of a page's module count down here. Go leaves its first 4 KB unused. */
export const JUMPS_ADDRESS = 8;

/** The command observes a program through these functions. */
export interface GoHooks {
  /** Called before Go gets the thread, and after Go returns it. See `busy-loop.ts`. */
  onSwitch?(): void;
  /** Returns an environment variable that the program reads, and that `GoProgram` lacks. */
  variable?(name: string): string | undefined;
}

/** The parts of the class `Go` of wasm_exec that a host uses. */
export interface GoRuntime {
  env: Readonly<Record<string, string>>;
  exit(code: number): void;
  readonly importObject: Readonly<Record<string, Record<string, unknown>>>;
  readonly mem: DataView;
  run(instance: object): { catch(handle: () => void): unknown };
}

export class GoModule {
  readonly program: GoProgram;
  readonly hooks: GoHooks;
  #wasm: WasmModule | undefined;
  #script: ((...values: unknown[]) => void) | undefined;

  constructor(program: GoProgram, hooks: GoHooks = {}) {
    this.program = program;
    this.hooks = hooks;
  }

  /** Runs wasm_exec with these globals instead of the real ones. */
  createRuntime(globals: Record<string, unknown>): GoRuntime {
    const scope = { ...globals, globalThis: globals };
    this.#script ??= new Function(...Object.keys(scope), this.program.runtime) as () => void;
    this.#script(...Object.values(scope));
    return new (globals['Go'] as new () => GoRuntime)();
  }

  /** Returns the exports of a new instance, which has its own memory. */
  instantiate({ importObject }: GoRuntime): Record<string, unknown> {
    this.#wasm ??= compileModule(Uint8Array.fromBase64(this.program.wasm));
    return this.#wasm.instantiate(importObject) as Record<string, unknown>;
  }
}
