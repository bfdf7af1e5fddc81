/**
 * Bundles tap into `dist/test/node_modules`, where the compiled tests find it first. Loading tap's
 * hundreds of modules would take 0.3 s in each test process. The bundle exports
 * `test/tap-module.ts`, and its assertions use `test/strict-comparisons.ts`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const TESTS = fileURLToPath(new URL('../dist/test/', import.meta.url));
const OUT = `${TESTS}node_modules/tap/`;
/** Tap omits a frame from a stack trace if its path contains `node_modules/@tapjs`. */
const main = '../@tapjs/bundle.mjs';

const strictComparisons = {
  name: 'strict-comparisons',
  setup(bundler) {
    bundler.onResolve({ filter: /^tcompare$/ }, ({ importer }) => {
      const isAssertions = /@tapjs[\\/]asserts[\\/]/.test(importer);
      return isAssertions ? { path: `${TESTS}strict-comparisons.js` } : undefined;
    });
  },
};

mkdirSync(OUT, { recursive: true });
await build({
  entryPoints: [`${TESTS}tap-module.js`],
  // Without this, the entry point would import the previous bundle.
  alias: { tap: fileURLToPath(import.meta.resolve('tap')) },
  plugins: [strictComparisons],
  outfile: OUT + main,
  bundle: true,
  platform: 'node',
  format: 'esm',
  minifyWhitespace: true,
  // Some of tap's dependencies are CommonJS modules.
  banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url);" },
});
writeFileSync(`${OUT}package.json`, JSON.stringify({ main }));
