/**
 * Locates the bundles that `build/bundles.mjs` makes. A bundle is one file that replaces the 100 to
 * 200 modules which a thread would otherwise resolve, read and link. A bundle has its own copy of
 * every class, so a thread can use one only if it loads no user code.
 */
import { statSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const SOURCES = new URL('../', import.meta.url);
const BUNDLES = new URL('../../bundles/', import.meta.url);
/** The compiler updates this file whenever it writes output. The package does not include it. */
const BUILD_INFO = new URL('../../tsconfig.tsbuildinfo', import.meta.url);

/**
 * Returns the URL of a bundle, or undefined if it is missing or older than the compiler's output.
 */
export function bundle(name: string): string | undefined {
  const file = new URL(`${name}.cjs`, BUNDLES);
  return changedMs(file) > changedMs(BUILD_INFO) ? file.href : undefined;
}

/**
 * Returns the URL of the bundle with a built-in module's actors and the code that runs them.
 * Returns undefined if there is none, or if the actors come from several modules.
 */
export function bundleOfActors(modules: readonly string[]): string | undefined {
  const [module = '', ...others] = new Set(modules);
  if (others.length > 0 || !module.startsWith(SOURCES.href)) return undefined;
  return bundle(module.slice(SOURCES.href.length).replace('.js', '').replaceAll('/', '-'));
}

/** Returns the modification time, or 0 if the file does not exist. */
function changedMs(file: URL): number {
  return statSync(fileURLToPath(file), { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
