/**
 * Locates the bundles that `build/bundles.mjs` makes. A bundle is one file that replaces the 100 to
 * 200 modules which a thread would otherwise resolve, read and link. A bundle has its own copy of
 * every class, so a thread can use one only if it loads no user code.
 */
import { existsSync } from 'node:fs';

/** A bundler would try to resolve a folder that is directly relative to the module's URL. */
const HERE = new URL(import.meta.url);
const SOURCES = new URL('../../', HERE);
const BUNDLES = new URL('../../../bundles/', HERE);
/** These actors have their own threads, but use the shared bundle to keep the package small. */
const IN_SHARED_BUNDLE = /\/mapreduce\/job\/(coordinator|mr-worker)\.js$/;

/** Returns the URL of a bundle, or undefined if the build has no bundle with this name. */
export function bundle(name: string): string | undefined {
  const file = new URL(`${name}.cjs`, BUNDLES);
  return existsSync(file) ? file.href : undefined;
}

/** Whether a module belongs to this package. */
export function isBuiltIn(module: URL | string): boolean {
  return String(module).startsWith(SOURCES.href);
}

/**
 * Returns the URL of the bundle with a built-in module's actors and the code that runs them.
 * Returns undefined if there is none, or if the actors come from several modules. A thread
 * that starts without actors is a shared one.
 */
export function bundleOfActors(modules: readonly string[]): string | undefined {
  const [module, ...others] = new Set(modules);
  if (module === undefined) return bundle('shared');
  if (others.length > 0 || !isBuiltIn(module)) return undefined;
  if (IN_SHARED_BUNDLE.test(module)) return bundle('shared');
  return bundle(module.slice(SOURCES.href.length).replace('.js', '').replaceAll('/', '-'));
}
