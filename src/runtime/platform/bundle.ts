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
const STORE_REPLICAS = [
  'services/durable/durable-replica.js',
  'services/kv/kv-replica.js',
  'store/replicas/thread/controller-replica.js',
];

/**
 * The actor modules in each bundle. None of them loads user code. A thread parses its whole bundle,
 * so it uses the first and smallest one that has its modules.
 */
export const ACTOR_BUNDLES: Readonly<Record<string, readonly string[]>> = {
  raft: ['services/raft/plain-node.js'],
  'redis-port': ['services/redis/port-thread.js'],
  replicas: STORE_REPLICAS,
  // Every actor that can be a tenant of a shared thread, and MapReduce's actors.
  shared: [
    ...STORE_REPLICAS,
    'runtime/gateway/gateway-entry.js',
    'services/mapreduce/job/coordinator.js',
    'services/mapreduce/job/mr-worker.js',
    'services/redis/port-thread.js',
    'services/redis/redis-replica.js',
  ],
};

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
 * Returns the URL of a bundle with the actors of all these modules and the code that runs them, or
 * undefined if there is none. A thread that starts without actors is a shared one.
 */
export function bundleOfActors(modules: readonly string[]): string | undefined {
  if (modules.length === 0) return bundle('shared');
  if (!modules.every(isBuiltIn)) return undefined;
  const paths = modules.map((module) => module.slice(SOURCES.href.length));
  const found = Object.entries(ACTOR_BUNDLES).find(([, own]) =>
    paths.every((it) => own.includes(it)),
  );
  return found && bundle(found[0]);
}
