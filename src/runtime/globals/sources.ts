/**
 * Runs a user's code with a `GlobalSource`, and decides how long the wrappers stay installed. A
 * process that belongs to the user gets its global objects back after each call.
 */
import type { Prng } from '../random/prng.js';
import { setTimeout } from '../support/timers.js';
import { Patches } from './patches.js';
import {
  activeSources,
  type GlobalSource,
  wrapGlobalObjects,
  wrapNodeModules,
} from './wrappers.js';

/** Patches that stay installed while any caller holds them. A function is never wrapped twice. */
class SharedPatches {
  readonly #patches = new Patches();
  readonly #install: (patches: Patches) => void;
  #holders = 0;

  constructor(install: (patches: Patches) => void) {
    this.#install = install;
  }

  /** Returns true if it has installed the patches. */
  hold(): boolean {
    if (this.#holders++ === 0) this.#install(this.#patches);
    return this.#holders === 1;
  }

  /** Returns true if it has removed the patches. */
  release(): boolean {
    if (--this.#holders === 0) this.#patches.undo();
    return this.#holders === 0;
  }
}

const globalObjects = new SharedPatches(wrapGlobalObjects);
const nodeModules = new SharedPatches(wrapNodeModules);
/** A library may compare a date's constructor with the `Date` that it saw while it loaded. */
const dateConstructor = new SharedPatches((patches) => {
  patches.define(Date.prototype, 'constructor', { value: Date });
});

/**
 * Installs the wrappers before a user's module loads, because the module can keep a function, as in
 * `const { now } = Date`. That also makes `withSource` cheaper. Returns a function that removes the
 * wrappers, once every caller has called its own.
 */
export function wrapGlobals(): () => void {
  if (nodeModules.hold()) updateNamedImports();
  globalObjects.hold();
  dateConstructor.hold();
  return () => {
    dateConstructor.release();
    globalObjects.release();
    if (nodeModules.release()) updateNamedImports();
  };
}

/** Calls `run`, during which the clocks and the random functions read from `source`. */
export function withSource<T>(source: GlobalSource, run: () => T): T {
  enterSource(source);
  try {
    return run();
  } finally {
    leaveSource();
  }
}

/** The first half of `withSource`, for asynchronous work that has the thread to itself. */
export function enterSource(source: GlobalSource): void {
  if (source.randomBytes && nodeModules.hold() && hasRealTimers()) updateNamedImports();
  globalObjects.hold();
  activeSources.push(source);
}

export function leaveSource(): void {
  const source = activeSources.pop();
  globalObjects.release();
  if (source?.randomBytes && nodeModules.release() && hasRealTimers()) updateNamedImports();
}

/** The clock and the random numbers of a simulation. */
export interface SimulatedInputs {
  readonly startMs: number;
  elapsedMicros(): number;
  /** Returns the stream for one call of `Math.random`. */
  numbers(): Pick<Prng, 'uint32'>;
  /** Returns the stream for one call of `crypto`. */
  bytes(): Pick<Prng, 'uint32'>;
}

/**
 * Returns the source of a simulation. From the first call, the modules of Node.js stay wrapped,
 * because an update of the named imports is too slow for each step.
 */
export function simulatedSource(inputs: SimulatedInputs): GlobalSource {
  const { startMs, elapsedMicros, numbers, bytes } = inputs;
  if (nodeModules.hold()) updateNamedImports();
  return {
    unixMs: () => startMs + Math.floor(elapsedMicros() / 1000),
    elapsedMicros,
    timeOriginMs: () => startMs,
    random: () => numbers().uint32() / 2 ** 32,
    randomBytes: () => {
      const stream = bytes();
      return (target) => target.set(target.map(() => stream.uint32()));
    },
  };
}

/** Named imports, as in `import { randomUUID } from 'node:crypto'`, change only with this call. */
function updateNamedImports(): void {
  globalThis.process?.getBuiltinModule('node:module').syncBuiltinESMExports();
}

/** An update covers all modules, so named imports would keep a test's fake timers forever. */
function hasRealTimers(): boolean {
  return globalThis.setTimeout === setTimeout;
}
