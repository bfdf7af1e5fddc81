/**
 * Builds the bundles: for the main thread of a server or of a MapReduce job, for the threads of
 * built-in actors, for the attempts of built-in MapReduce apps, and for the live visualizer.
 * `bundle.ts` explains when they are used. `npm run build` runs this script after the compiler.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ACTOR_BUNDLES } from '../dist/src/runtime/platform/bundle.js';
import { bundleWithNotices } from './bundler.mjs';

const DIST = fileURLToPath(new URL('../dist/', import.meta.url));
const OUT = join(DIST, 'bundles');

/** Matches `import.meta.url`, except inside a string such as an error message. */
const IMPORT_META_URL = /(?<!"[^"\n]*)import\.meta\.url/g;

/** Rewrites `import.meta.url` to the module's original location, so that relative paths work. */
const importMetaUrl = {
  name: 'places',
  setup({ onLoad }) {
    onLoad({ filter: /\.m?js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8');
      const place = JSON.stringify(relative(OUT, path).replaceAll('\\', '/'));
      const file = `require('node:path').join(__dirname, ${place})`;
      const url = `require('node:url').pathToFileURL(${file}).href`;
      return { contents: text.replaceAll(IMPORT_META_URL, url), loader: 'js' };
    });
  },
};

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

/** Returns the files of a bundle and its source map. */
function make(name, contents, plugins = []) {
  return bundleWithNotices({
    platform: 'node',
    format: 'cjs',
    target: 'node20',
    stdin: { contents, resolveDir: join(DIST, 'src') },
    outfile: join(OUT, `${name}.cjs`),
    // This also removes comments, which take time to parse.
    minifyWhitespace: true,
    // Node.js prints the whole line of an uncaught exception.
    lineLimit: 80,
    sourcemap: 'linked',
    sourcesContent: false,
    // Piscina starts its threads from a file in its own package. The other is never loaded.
    external: ['piscina', './thread-modules.js'],
    plugins: [...plugins, importMetaUrl],
  });
}

/**
 * Builds the bundle of a thread. The shared bundle initializes a module when its first actor
 * arrives. The others need nearly all of their code, which V8 would then parse twice.
 */
function makeActorBundle([name, modules]) {
  const isLazy = name === 'shared';
  const imports = isLazy ? [] : modules.map((it, at) => `import * as module${at} from './${it}';`);
  const loaders = modules.map((path, at) => {
    return `'/${path}': () => ${isLazy ? `import('./${path}')` : `module${at}`}`;
  });
  const entry = `
    import runThread from './runtime/host/worker-entry.js';
    import { UserModule } from './runtime/support/user-module.js';
    ${imports.join('')}
    const modules = { ${loaders} };
    const load = (url) => modules[Object.keys(modules).find((it) => url.endsWith(it))]();
    export default (boot) => runThread(boot, async (url) => UserModule.of(await load(url)));
  `;
  return make(name, entry);
}

const bundles = await Promise.all([
  ...Object.entries(ACTOR_BUNDLES).map(makeActorBundle),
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
for (const { path, text } of bundles.flat()) {
  // A running server may start a thread at any time, and must not load a partial file.
  writeFileSync(`${path}.tmp`, text);
  renameSync(`${path}.tmp`, path);
  obsolete.delete(basename(path));
}
for (const name of obsolete) rmSync(join(OUT, name), { force: true });
