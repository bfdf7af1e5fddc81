/**
 * Builds the bundles: one for a server's main thread, one for each built-in actor that has its own
 * thread, one for shared threads, and one for the live visualizer. `bundle.ts` explains when they are used.
 * `npm run build` runs this script after the compiler.
 */
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, transform } from 'esbuild';

const DIST = fileURLToPath(new URL('../dist/', import.meta.url));
const OUT = join(DIST, 'bundles');
const SHAPE = { platform: 'node', format: 'cjs', target: 'node20' };

/** Modules that export an actor and never load user code. */
const ACTORS = [
  'services/durable/durable-replica',
  'services/kv/kv-replica',
  'services/raft/plain-node',
  'services/redis/port-thread',
  'store/replicas/thread/controller-replica',
];
/** The modules whose actors can be tenants of a shared thread. */
const TENANTS = [
  'runtime/gateway/gateway-entry',
  'services/durable/durable-replica',
  'services/kv/kv-replica',
  'services/redis/port-thread',
  'services/redis/redis-replica',
  'store/replicas/thread/controller-replica',
];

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

async function make(name, contents, plugins = []) {
  const file = join(OUT, `${name}.cjs`);
  const shared = { ...SHAPE, sourcesContent: false, legalComments: 'inline' };
  const { outputFiles } = await build({
    ...shared,
    stdin: { contents, resolveDir: join(DIST, 'src') },
    outfile: file,
    bundle: true,
    write: false,
    // This also removes comments, which take time to parse.
    minifyWhitespace: true,
    sourcemap: 'inline',
    // Piscina starts its threads from a file in its own package. The other is never loaded.
    external: ['piscina', './thread-modules.js'],
    plugins: [...plugins, importMetaUrl],
  });
  // Restore the line breaks, so that stack traces are readable.
  const { code, map } = await transform(outputFiles[0].text, {
    ...shared,
    sourcefile: file,
    sourcemap: 'external',
  });
  await writeFile(file, `${code}//# sourceMappingURL=${name}.cjs.map\n`);
  await writeFile(`${file}.map`, map);
}

const actors = ACTORS.map((module) => {
  const entry = `
    import runThread from './runtime/host/worker-entry.js';
    import { UserModule } from './runtime/support/user-module.js';
    import * as actors from './${module}.js';
    export default (boot) => runThread(boot, async () => UserModule.of(actors));
  `;
  return make(module.replaceAll('/', '-'), entry);
});

/** A module is initialized when its first tenant arrives. */
const shared = `
  import runThread from './runtime/host/worker-entry.js';
  import { UserModule } from './runtime/support/user-module.js';
  const modules = { ${TENANTS.map((it) => `'/${it}.js': () => import('./${it}.js')`)} };
  const load = (url) => modules[Object.keys(modules).find((it) => url.endsWith(it))]();
  export default (boot) => runThread(boot, async (url) => UserModule.of(await load(url)));
`;

rmSync(OUT, { recursive: true, force: true });
mkdirSync(OUT, { recursive: true });
await Promise.all([
  ...actors,
  make('shared', shared),
  make('serve', "export * from './tools/cli/run.js';", [
    externalLazyImports(/(serve-run|mapreduce-task)\.js$/),
  ]),
  make('live', "import './tools/live/live-entry.cjs';"),
]);
