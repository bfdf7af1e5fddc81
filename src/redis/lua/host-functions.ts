/**
 * Converts JavaScript functions to WebAssembly functions. A function table accepts only functions
 * that a module exports, so a small generated module imports and re-exports them.
 */
import { I32, name, SECTION, section, unsigned, vector } from './module-bytes.js';
import { compileModule, type WasmFunction } from './webassembly.js';

const MAGIC = [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
const FUNCTION = 0;
const FUNCTION_TYPE = 0x60;

/** Each function must have the signature `(i32) -> i32`. */
export function asModuleFunctions(functions: readonly WasmFunction[]): readonly WasmFunction[] {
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
