/**
 * Builds the bundles: for the main thread of a server or of a MapReduce job, for the threads of
 * built-in actors and of a user's system, for the attempts of built-in MapReduce apps, and for the
 * live visualizer. `bundle.ts` explains when they are used. `npm run build` runs this script after
 * the compiler.
 *
 * Bundles shorten the startup. A bundle has its own copy of every class, so actors that load a
 * user's module are not bundled; `makeSystemBundle` is the exception. The actors' bundle is split
 * into chunks, and a thread loads only the chunks of its own actors.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BUNDLED_ACTORS, SYSTEM_THREAD } from '../dist/src/runtime/platform/bundle.js';
import { bundleWithNotices, staticImportsOf } from './bundler.mjs';
import { bundleInChunks } from './chunks.mjs';

const DIST = fileURLToPath(new URL('../dist/', import.meta.url));
const OUT = join(DIST, 'bundles');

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

/** Keeps dynamic imports out of the bundle, except for those that match `inside`. */
const externalLazyImports = (inside) => ({
  name: 'lazy',
  setup({ onResolve }) {
    onResolve({ filter: /^\./ }, ({ kind, path, importer }) => {
      if (kind !== 'dynamic-import' || inside.test(path)) return undefined;
      const file = relative(OUT, join(dirname(importer), path));
      return { path: file.replaceAll('\\', '/'), external: true };
    });
  },
});

function optionsOf(name, contents, plugins = []) {
  return {
    platform: 'node',
    format: 'cjs',
    target: 'node20',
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
    external: ['piscina', './thread-modules.js', './system.mjs', '@exodus/bytes/encoding.js'],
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
  const withoutCompiler = externalLazyImports(/^(?!\.\/(sources|typescript)\.js$)/);
  return bundleInChunks(optionsOf('actors', entry, [withThreadCode, withoutCompiler]));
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
async function makeSystemBundle() {
  const roots = [
    'services/system/index.js',
    'runtime/loader/load.js',
    'runtime/loader/compiled.js',
  ];
  const shared = await staticImportsOf(roots.map((it) => join(DIST, 'src', it)));
  const entry = `
    import runThread from './runtime/host/worker-entry.js';
    import { UserModule } from './runtime/support/user-module.js';
    import * as thread from './${SYSTEM_THREAD}';
    export default (boot) => runThread(boot, async () => UserModule.of(thread));
  `;
  return bundleWithNotices({
    ...optionsOf('system', entry),
    format: 'esm',
    outExtension: { '.js': '.mjs' },
    packages: 'external',
    plugins: [externalFiles(shared), importMetaUrl((it) => `new URL(${it}, import.meta.url).href`)],
  });
}

const bundles = await Promise.all([
  makeActorBundle(),
  makeSystemBundle(),
  // `thread-entry.cts` explains why Piscina must not load an ES module itself.
  make('system', "export default async (boot) => (await import('./system.mjs')).default(boot);"),
  make('serve', "export * from './tools/cli/run.js';", [
    externalLazyImports(/(serve-run|mapreduce-(filter|job|task))\.js$/),
  ]),
  make(
    'mapreduce-attempt',
    "export { default } from './services/mapreduce/attempt/attempt-worker.js';",
    [externalLazyImports(/^$/)],
  ),
  make('live', "import './tools/live/live-entry.cjs';"),
]);

mkdirSync(OUT, { recursive: true });
const obsolete = new Set(readdirSync(OUT));
// The threads' entry points are replaced last, when all files that they load exist.
const isEntry = ({ path }) => /^(actors|system)\.cjs$/.test(basename(path));
for (const { path, text } of bundles.flat().sort((a, b) => isEntry(a) - isEntry(b))) {
  // A running server may start a thread at any time, and must not load a partial file.
  writeFileSync(`${path}.tmp`, text);
  renameSync(`${path}.tmp`, path);
  obsolete.delete(basename(path));
}
for (const name of obsolete) rmSync(join(OUT, name), { force: true });
