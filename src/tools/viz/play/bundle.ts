/** Runs the code that `bundleModule` has bundled. */
import { outsideProject, standInUses, used } from './stand-in.js';

/** The first file is the entry point. */
export type Bundle = readonly BundledFile[];

export interface BundledFile {
  /** The file as CommonJS. */
  readonly code: string;
  /** The index of each imported file, by specifier. A module that is not for browsers is empty. */
  readonly imports: Readonly<Record<string, number | 'asset' | 'empty'>>;
  /** The reason for each import that cannot be bundled. An import may be in neither table. */
  readonly missing: Readonly<Record<string, string>>;
  /** False for a file of an installed package. */
  readonly isOwn: boolean;
  /** True for an ES module, whose text names all of its exports. */
  readonly isModule: boolean;
  readonly isAsync: boolean;
}

/**
 * The player relies on the internals of its own XState, so that package is not bundled. Scripts for
 * Deno and for browsers import XState with a prefix or by URL.
 */
export const XSTATE_ID =
  /^(npm:|https:.*\/)?xstate(@\^?5[\d.]*)?(\/(actions|actors|guards|\+esm))?$/;
/** A machine imports Conclave for its actors and peers. The host provides or replaces them. */
export const CONCLAVE_ID = /^conclave(\/durable|\/system)?$/;

/** The environment in which a bundle runs. */
export interface BundleHost {
  /** Returns a package that is not in the bundle. */
  provide(id: string): object | undefined;
  /** Returns an object whose fields hide the real globals from a file. */
  globalsOf(file: BundledFile): object;
  /** Returns the exports for an import that has failed, or throws. */
  replace(importer: BundledFile, id: string, error: unknown, exports: unknown): unknown;
  /** Gets the exports of each import. In a circular import, they are still incomplete. */
  complete(bundle: Bundle, importer: BundledFile, id: string, exports: object): void;
}

interface Module {
  exports: unknown;
  loading?: unknown;
  failure?: { readonly error: unknown };
}

/** Runs all files again on each call, so a replay starts with fresh module variables. */
export async function runBundle(bundle: Bundle, host: BundleHost): Promise<unknown> {
  const modules = new Map<number, Module>();
  const load = ({ imports, missing }: BundledFile, id: string): Module => {
    const exports = host.provide(id);
    if (exports !== undefined) return { exports };
    const target = imports[id];
    if (typeof target === 'number') {
      return bundle[target]?.isOwn ? run(target) : outsideProject(() => run(target));
    }
    if (typeof target === 'string') return { exports: target === 'asset' ? id : {} };
    return { exports: {}, failure: { error: new Error(missing[id] ?? 'not bundled') } };
  };
  const run = (at: number): Module => {
    const known = modules.get(at);
    // Without `loading`, a circular import does not wait for itself.
    if (known !== undefined) return { ...known, loading: undefined };
    const file = bundle[at] as BundledFile;
    const module: Module = { exports: {} };
    modules.set(at, module);
    const exportsOf = (id: string, { exports, failure }: Module): unknown => {
      // Project code that has not run may have changed what other files export.
      const isSkipped = file.isOwn && !(id in file.imports || id in file.missing);
      if (failure && (isSkipped || bundle[Number(file.imports[id])]?.isOwn)) used(id, undefined);
      if (failure && isSkipped) standInUses.iterated.add(`‹${id}›`);
      if (failure) return host.replace(file, id, failure.error, exports);
      host.complete(bundle, file, id, Object(exports));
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
