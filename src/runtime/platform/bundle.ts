/**
 * Locates the bundles that `build/bundles.mjs` makes. A bundle replaces the 100 to 200 modules that
 * a thread would otherwise resolve, read and link. A bundle has its own copy of every class, so a
 * thread can use one only if it shares no classes with user code. A MapReduce app needs none, and
 * the bundles that run or search a system leave out the modules of `conclave/system`.
 */

/** An `import` of `node:fs` would also load its streams and promises, which slows each command. */
const { existsSync } = process.getBuiltinModule('node:fs');

/** A bundler would try to resolve a folder that is directly relative to the module's URL. */
const HERE = new URL(import.meta.url);
const SOURCES = new URL('../../', HERE);
const BUNDLES = new URL('../../../bundles/', HERE);

/**
 * The modules in the actors' bundle. None of them loads user code. The list includes every actor
 * that a store can put on a shared thread.
 */
export const BUNDLED_ACTORS: readonly string[] = [
  'runtime/gateway/gateway-entry.js',
  'services/durable/durable-replica.js',
  'services/kv/kv-replica.js',
  'services/mapreduce/job/coordinator.js',
  'services/mapreduce/job/mr-worker.js',
  'services/raft/plain-node.js',
  'services/redis/port-thread.js',
  'services/redis/redis-replica.js',
  'services/system/cluster/table/replica.js',
  'store/replicas/thread/controller-replica.js',
];

/**
 * The commands in the bundle of the CLI, each with its code in the files `tools/cli/COMMAND-*.ts`.
 * Their main threads share no classes with a user's module.
 */
export const BUNDLED_COMMANDS: readonly string[] = ['admin', 'kv', 'mapreduce', 'serve', 'sim'];

/** The module that runs the actors of `startSystem`. */
export const SYSTEM_THREAD = 'services/system/thread.js';

/** Returns the URL of a bundle, or undefined if the build has no bundle with this name. */
export function bundle(name: string): string | undefined {
  const file = new URL(`${name}.cjs`, BUNDLES);
  return existsSync(file) ? file.href : undefined;
}

/**
 * Returns the URL of the bundle that runs this command line, or undefined if there is none. Scripts
 * start `kv` once for each key, so it also has a bundle without the other commands.
 */
export function bundleOfCommand(words: readonly string[]): string | undefined {
  if (words[0] === 'kv') return bundle('kv');
  const command = words.find((word) => !word.startsWith('-'));
  // `serve --system` loads a user's module, and a config file may have that option.
  const mayLoadModule = words.some((word) => /^--(system|config)(=|$)/.test(word));
  if (command === 'serve' && mayLoadModule) return undefined;
  return command === undefined || BUNDLED_COMMANDS.includes(command) ? bundle('cli') : undefined;
}

/** Whether a module belongs to this package. */
export function isBuiltIn(module: URL | string): boolean {
  return String(module).startsWith(SOURCES.href);
}

/**
 * Returns the URL of a bundle with the actors of all these modules and the code that runs them, or
 * undefined if there is none.
 */
export function bundleOfActors(modules: readonly string[]): string | undefined {
  if (!modules.every(isBuiltIn)) return undefined;
  const paths = modules.map((module) => module.slice(SOURCES.href.length));
  if (paths.length === 1 && paths[0] === SYSTEM_THREAD) return bundle('system');
  return paths.every((it) => BUNDLED_ACTORS.includes(it)) ? bundle('actors') : undefined;
}
