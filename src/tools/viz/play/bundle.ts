/** Runs the code that `bundleModule` has bundled. */
import { browserGlobals } from './browser-globals.js';
import { XSTATE_WITHOUT_EFFECTS } from './without-effects.js';

/** The first file is the entry point. */
export type Bundle = readonly BundledFile[];

export interface BundledFile {
  /** The file as CommonJS. */
  readonly code: string;
  /** The index of each imported file, by specifier. A module that is not for browsers is empty. */
  readonly imports: Readonly<Record<string, number | 'asset' | 'empty'>>;
  /** The reason for each import that is not in the bundle. */
  readonly missing?: Readonly<Record<string, string>>;
  /** False for a file of an installed package. */
  readonly isOwn: boolean;
  readonly isAsync: boolean;
}

/** Scripts for Deno and for browsers import XState with a prefix or by URL. */
const XSTATE_ID = /^(npm:|https:.*\/)?xstate(@\^?5[\d.]*)?(\/(actions|actors|guards|\+esm))?$/;

/** A durable machine imports Conclave for its actors, which the player does not run. */
const CONCLAVE = new Proxy(
  {},
  {
    get(_, name): unknown {
      if (name === 'then') return undefined;
      return () => {
        throw new Error(`${String(name)} needs Node.js`);
      };
    },
  },
);

/** Returns a package that is not bundled. The player relies on the internals of its own XState. */
export function providedPackage(id: string): object | undefined {
  if (XSTATE_ID.test(id)) return XSTATE_WITHOUT_EFFECTS;
  return /^conclave(\/durable)?$/.test(id) ? CONCLAVE : undefined;
}

/** The environment in which a bundle runs. */
export interface BundleHost {
  /** Returns a package that is not in the bundle. */
  provide(id: string): object | undefined;
  /** Returns an object whose fields hide the real globals from a file. */
  globalsOf(file: BundledFile): object;
  /** Returns the exports for an import that has failed. Without this method, the import throws. */
  replace?(importer: BundledFile, id: string, error: unknown, exports: unknown): unknown;
  /** Gets the exports of each import that has succeeded. */
  complete?(exports: unknown): void;
}

function strictHost(): BundleHost {
  const env = { NODE_ENV: 'production' };
  const all = { process: { env }, global: globalThis, __meta: { env, url: 'file:///module.js' } };
  const own = { ...all, ...browserGlobals(), setInterval: () => 0 };
  return { provide: providedPackage, globalsOf: ({ isOwn }) => (isOwn ? own : all) };
}

interface Module {
  exports: unknown;
  loading?: unknown;
  failure?: { readonly error: unknown };
}

/** Runs all files again on each call, so a replay starts with fresh module variables. */
export async function runBundle(bundle: Bundle, host = strictHost()): Promise<unknown> {
  const modules = new Map<number, Module>();
  const load = ({ imports, missing }: BundledFile, id: string): Module => {
    const exports = host.provide(id);
    if (exports !== undefined) return { exports };
    const target = imports[id];
    if (typeof target === 'number') return run(target);
    if (typeof target === 'string') return { exports: target === 'asset' ? id : {} };
    const reason = missing?.[id] ?? 'imported on demand';
    const error = new Error(host.replace ? reason : `it imports ${id}`);
    return { exports: {}, failure: { error } };
  };
  const run = (at: number): Module => {
    const known = modules.get(at);
    // Without `loading`, a circular import does not wait for itself.
    if (known !== undefined) return { ...known, loading: undefined };
    const file = bundle[at] as BundledFile;
    const module: Module = { exports: {} };
    modules.set(at, module);
    const exportsOf = (id: string, { exports, failure }: Module): unknown => {
      if (failure && host.replace) return host.replace(file, id, failure.error, exports);
      if (failure) throw failure.error;
      host.complete?.(exports);
      return exports;
    };
    const require = (id: string): unknown => exportsOf(id, load(file, id));
    const importLater = async (id: string) => exportsOf(id, await loaded(load(file, id)));
    const fail = (error: unknown): void => {
      module.failure = { error };
    };
    try {
      const start = functionOf(file)(host.globalsOf(file));
      const result = start.call(module.exports, module, module.exports, require, importLater);
      if (file.isAsync) module.loading = (result as Promise<void>).catch(fail);
    } catch (error) {
      fail(error);
    }
    return module;
  };
  const { exports, failure } = await loaded(run(0));
  if (failure) throw failure.error;
  return exports;
}

async function loaded(module: Module): Promise<Module> {
  await module.loading;
  return module;
}

function functionOf(file: BundledFile): (globals: object) => (...given: unknown[]) => unknown {
  // The inner function lets the file declare the names of the parameters.
  const body = `return (${file.isAsync ? 'async ' : ''}() => {${file.code}\n})()`;
  const start = `function (module, exports, require, jitiImport) {${body}}`;
  // biome-ignore lint/security/noGlobalEval: `new Function` would shift the lines in stack traces
  return globalThis.eval(`(function () { with (arguments[0]) return ${start} })`);
}
