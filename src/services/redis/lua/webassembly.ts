/**
 * Types for the parts of the WebAssembly API that the interpreter uses, which TypeScript's ES
 * library does not declare. Modules are compiled and instantiated synchronously.
 */

export interface WasmMemory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): number;
}

export type WasmFunction = (...given: number[]) => number;

export interface WasmTable {
  get(at: number): WasmFunction;
  set(at: number, value: WasmFunction): void;
  grow(count: number): number;
}

export interface WasmGlobal {
  value: number;
}

/** The imports of a module, by module name and function name. */
type WasmImports = Readonly<Record<string, Readonly<Record<string, unknown>>>>;

export interface WasmModule {
  /** The imports that the module requires. */
  readonly imports: readonly { readonly module: string; readonly name: string }[];
  instantiate(imports: WasmImports): unknown;
}

declare const WebAssembly: {
  readonly Module: {
    new (bytes: Uint8Array): object;
    imports(module: object): { readonly module: string; readonly name: string }[];
  };
  readonly Instance: new (module: object, imports: WasmImports) => { readonly exports: unknown };
  readonly RuntimeError: new () => Error;
};

export function compileModule(bytes: Uint8Array): WasmModule {
  const module = new WebAssembly.Module(bytes);
  return {
    imports: WebAssembly.Module.imports(module),
    instantiate: (imports) => new WebAssembly.Instance(module, imports).exports,
  };
}

/** Returns true for a trap, such as `unreachable` or an out-of-bounds memory access. */
export function isTrap(error: unknown): error is Error {
  return error instanceof WebAssembly.RuntimeError;
}
