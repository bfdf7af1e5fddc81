/**
 * Builds the bundles: for the main thread of some commands, for the threads of built-in actors, for
 * running and searching a user's system, for MapReduce attempts, and for the live visualizer.
 * `bundle.ts` explains when they are used. `npm run build` runs this script after the compiler.
 *
 * Bundles shorten the startup. Those of the CLI and the actors are split into chunks, so that a
 * thread loads only the code of its own command or actors.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  BUNDLED_ACTORS,
  BUNDLED_COMMANDS,
  SYSTEM_THREAD,
} from '../dist/src/runtime/platform/bundle.js';
import { bundleWithNotices, staticImportsOf } from './bundler.mjs';
import { bundleInChunks, pureNodeModules } from './chunks.mjs';

const DIST = fileURLToPath(new URL('../dist/', import.meta.url));
const OUT = join(DIST, 'bundles');

/** These modules of the loader import the TypeScript compiler, which no bundle includes. */
const COMPILER = /\/(diagnosis|sources)\.js$/;
/** Matches `import.meta.url`, except inside a string such as an error message. */
const IMPORT_META_URL = /(?<!"[^"\n]*)import\.meta\.url/g;

/** Rewrites `import.meta.url` to the module's original location, so that relative paths work. */
const importMetaUrl = (urlOf) => ({
  name: 'places',
  setup({ onLoad }) {
    onLoad({ filter: /\.m?js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8');
      const place = JSON.stringify(relative(OUT, path).replaceAll('\\', '/'));
      return { contents: text.replaceAll(IMPORT_META_URL, urlOf(place)), loader: 'js' };
    });
  },
});

function urlInCommonJs(place) {
  return `require('node:url').pathToFileURL(require('node:path').join(__dirname, ${place})).href`;
}

/** Keeps dynamic imports out of the bundle, except for those that `isInside` accepts. */
const externalLazyImports = (isInside) => ({
  name: 'lazy',
  setup({ onResolve }) {
    onResolve({ filter: /^\./ }, ({ kind, path, importer }) => {
      if (kind !== 'dynamic-import' || isInside(path, importer)) return undefined;
      const file = relative(OUT, join(dirname(importer), path));
      return { path: file.replaceAll('\\', '/'), external: true };
    });
  },
});

function optionsOf(name, contents, plugins = []) {
  return {
    platform: 'node',
    format: 'cjs',
    target: 'node26',
    stdin: { contents, resolveDir: join(DIST, 'src') },
    outdir: OUT,
    entryNames: name,
    outExtension: { '.js': '.cjs' },
    // This also removes comments, which take time to parse.
    minifyWhitespace: true,
    // Node.js prints the whole line of an uncaught exception.
    lineLimit: 80,
    sourcemap: 'linked',
    sourcesContent: false,
    // Piscina starts its threads from a file in its own package. `thread-modules.js` is never
    // loaded, and UTF-8 does not need the large tables of `encoding.js`.
    external: ['piscina', './thread-modules.js', `./${name}.mjs`, '@exodus/bytes/encoding.js'],
    plugins: [...plugins, importMetaUrl(urlInCommonJs)],
  };
}

/** Returns the files of a bundle and its source map. */
const make = (name, contents, plugins) => bundleWithNotices(optionsOf(name, contents, plugins));

/**
 * Makes every actor import the thread's code, which then stays in one chunk. esbuild would split it
 * by the actors that use each part, and every further file slows the start of a thread.
 */
const withThreadCode = {
  name: 'thread-code',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^actor:/ }, ({ path }) => ({
      path: path.replace('actor:', ''),
      namespace: 'actor',
    }));
    onLoad({ filter: /./, namespace: 'actor' }, ({ path }) => ({
      contents: `import './runtime/host/worker-entry.js'; export * as actor from './${path}';`,
      resolveDir: join(DIST, 'src'),
    }));
  },
};

/** A thread loads the chunks of a module when the module's first actor arrives. */
function makeActorBundle() {
  const loaders = BUNDLED_ACTORS.map((path) => `'/${path}': () => import('actor:${path}')`);
  const entry = `
    import runThread from './runtime/host/worker-entry.js';
    import { UserModule } from './runtime/support/user-module.js';
    const modules = { ${loaders} };
    const load = (url) => modules[Object.keys(modules).find((it) => url.endsWith(it))]();
    export default (boot) => runThread(boot, async (url) => UserModule.of((await load(url)).actor));
  `;
  // These actors load no user code, and thus need no compiler.
  const withoutCompiler = externalLazyImports((path) => !COMPILER.test(path));
  return bundleInChunks(optionsOf('actors', entry, [withThreadCode, withoutCompiler]));
}

/** `enter.ts` starts the other commands without this bundle. */
function makeCliBundle() {
  const isInside = (path, importer) =>
    /\bcommands(\.js$|[\\/])/.test(relative(DIST, importer))
      ? BUNDLED_COMMANDS.some((it) => path.startsWith(`./${it}-`))
      : !COMPILER.test(path) && !['./exposition.js', './serve-system.js'].includes(path);
  const entry = "export * from './tools/cli/run.js'; export * from './tools/cli/commands.js';";
  return bundleInChunks(optionsOf('cli', entry, [externalLazyImports(isInside)]));
}

/** Keeps these files out of the bundle. */
const externalFiles = (files) => ({
  name: 'files',
  setup({ onResolve }) {
    onResolve({ filter: /^\./ }, ({ path, resolveDir }) => {
      const file = join(resolveDir, path);
      if (!files.has(file)) return undefined;
      return { path: relative(OUT, file).replaceAll('\\', '/'), external: true };
    });
  },
});

/**
 * The thread of a system loads a user's module. This bundle therefore leaves out XState, the loader,
 * and all modules of `conclave/system`, so that the thread has one copy of their classes and state.
 * Only an ES module can import those modules.
 */
async function makeSystemBundle(name, entry, plugins = []) {
  const roots = [
    'services/system/index.js',
    'runtime/loader/load.js',
    'runtime/loader/compiled.js',
  ];
  const shared = await staticImportsOf(roots.map((it) => join(DIST, 'src', it)));
  const places = importMetaUrl((it) => `new URL(${it}, import.meta.url).href`);
  const module = await bundleWithNotices({
    ...optionsOf(name, entry),
    format: 'esm',
    outExtension: { '.js': '.mjs' },
    packages: 'external',
    plugins: [externalFiles(shared), ...plugins, places],
  });
  // `thread-entry.cts` explains why Piscina must not load an ES module itself.
  const start = `export default async (task) => (await import('./${name}.mjs')).default(task);`;
  return [...module, ...(await make(name, start))];
}

const SYSTEM_ENTRY = `
  import runThread from './runtime/host/worker-entry.js';
  import { UserModule } from './runtime/support/user-module.js';
  import * as thread from './${SYSTEM_THREAD}';
  export default (boot) => runThread(boot, async () => UserModule.of(thread));
`;

const KV_ENTRY = `
  import { defineCommand } from './tools/cli/command.js';
  import { kv } from './tools/cli/commands/kv.js';
  import { runKv } from './tools/cli/kv-run.js';
  export * from './tools/cli/run.js';
  export const COMMANDS = [defineCommand({ ...kv, run: runKv })];
`;

const bundles = await Promise.all([
  makeActorBundle(),
  makeCliBundle(),
  make('kv', KV_ENTRY, [pureNodeModules, externalLazyImports(() => false)]),
  makeSystemBundle('system', SYSTEM_ENTRY),
  makeSystemBundle('search', "export { default } from './tools/cli/sim-module.js';", [
    externalLazyImports((path) => path !== './sim-module-kinds.js'),
  ]),
  make(
    'mapreduce-attempt',
    "export { default } from './services/mapreduce/attempt/attempt-worker.js';",
    [externalLazyImports(() => false)],
  ),
  make('mapreduce-process', "import './services/mapreduce/attempt/attempt-process.js';"),
  make('live', "import './tools/live/live-entry.cjs';"),
]);

mkdirSync(OUT, { recursive: true });
const obsolete = new Set(readdirSync(OUT));
// The entry points are replaced last, when all files that they load exist.
const isEntry = ({ path }) => /^(actors|cli|search|system)\.cjs$/.test(basename(path));
for (const { path, text } of bundles.flat().sort((a, b) => isEntry(a) - isEntry(b))) {
  // A running server may start a thread at any time, and must not load a partial file.
  writeFileSync(`${path}.tmp`, text);
  renameSync(`${path}.tmp`, path);
  obsolete.delete(basename(path));
}
for (const name of obsolete) rmSync(join(OUT, name), { force: true });
