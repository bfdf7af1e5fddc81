/**
 * The Lua engine shared by all keyspaces of a thread. It is created only when the first script
 * runs, because creating it takes tens of milliseconds and a few megabytes.
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { longTask } from '../../runtime/support/long-task.js';
import { ScriptEngine } from './store/scripts/engine.js';

/** Written by `npm run build`. */
const MODULE = new URL('../../../lua/lua5.1.wasm', import.meta.url);

let engine: ScriptEngine | undefined;

export function scriptEngine(): ScriptEngine {
  engine ??= newEngine();
  return engine;
}

/** Creates a separate engine, optionally with a different step limit. */
export function newEngine(stepsMax?: number): ScriptEngine {
  return new ScriptEngine(readModule(), stepsMax, () => longTask.progress());
}

/** Throws if the module is missing. The replica must then stop, or it would diverge. */
function readModule(): Uint8Array {
  try {
    return readFileSync(MODULE);
  } catch (cause) {
    throw new Error(
      `cannot read the Lua interpreter ${fileURLToPath(MODULE)}: run npm ci to build it`,
      { cause },
    );
  }
}
