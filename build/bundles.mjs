/**
 * Makes one file of all that a server's main thread loads, one for each of the product's own actors
 * that have a thread, and one for the page: `src/bundle.ts` says who uses them. Part of
 * `npm run build`, behind the compiler.
 */
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, transform } from 'esbuild';

const DIST = fileURLToPath(new URL('../dist/', import.meta.url));
const OUT = join(DIST, 'bundles');
const SHAPE = { platform: 'node', format: 'cjs', target: 'node20' };

/** Modules that export an actor; nothing that they load is a user's. */
const ACTORS = [
  'kv/kv-group',
  'kv/kv-replica',
  'redis/port-thread',
  'redis/redis-group',
  'shards/controller-replica',
];

/** Not where a message speaks of it. */
const IMPORT_META_URL = /(?<!"[^"\n]*)import\.meta\.url/g;

/** Modules find files beside them, where they are without the bundle, too. */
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

/** What is loaded only when it is needed stays outside, but for this. */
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

async function make(name, contents, plugins = []) {
  const file = join(OUT, `${name}.code.cjs`);
  const shared = { ...SHAPE, sourcesContent: false, legalComments: 'inline' };
  const { outputFiles } = await build({
    ...shared,
    stdin: { contents, resolveDir: join(DIST, 'src') },
    outfile: file,
    bundle: true,
    write: false,
    // Comments take time to read, too, and go with the white space.
    minifyWhitespace: true,
    sourcemap: 'inline',
    // It starts threads with a file of its own.
    external: ['piscina'],
    plugins: [...plugins, importMetaUrl],
  });
  // Again with lines, for who reads where an error comes from.
  const { code, map } = await transform(outputFiles[0].text, {
    ...shared,
    sourcefile: file,
    sourcemap: 'external',
  });
  await writeFile(file, `${code}//# sourceMappingURL=${name}.code.cjs.map\n`);
  await writeFile(`${file}.map`, map);
  const run = `require('../src/compiled.cjs')(module, require('node:path').join(__dirname, '${name}'));\n`;
  await writeFile(join(OUT, `${name}.cjs`), run);
}

const actors = ACTORS.map((module) => {
  const entry = `
    import runThread from './host/worker-entry.js';
    import { UserModule } from './user-module.js';
    import * as actors from './${module}.js';
    export default (boot) => runThread(boot, async () => UserModule.of(actors));
  `;
  return make(module.replaceAll('/', '-'), entry);
});

rmSync(OUT, { recursive: true, force: true });
mkdirSync(OUT, { recursive: true });
await Promise.all([
  ...actors,
  make('serve', "export * from './cli/run.js';", [
    externalLazyImports(/(serve-run|mapreduce-task)\.js$/),
  ]),
  make('live', "import './live/live-entry.cjs';"),
]);
