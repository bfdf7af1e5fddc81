/**
 * Bundles tap into `dist/test/node_modules`, where the compiled tests find it first. Each test file
 * runs in its own process, and loading tap's hundreds of modules would take 0.3 s in each.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const DIST = fileURLToPath(new URL('../dist/', import.meta.url));
const OUT = `${DIST}test/node_modules/tap/`;
/** Tap omits a frame from a stack trace if its path contains `node_modules/@tapjs`. */
const main = '../@tapjs/bundle.mjs';

mkdirSync(OUT, { recursive: true });
await build({
  entryPoints: [fileURLToPath(import.meta.resolve('tap'))],
  outfile: OUT + main,
  bundle: true,
  platform: 'node',
  format: 'esm',
  minifyWhitespace: true,
  // Some of tap's dependencies are CommonJS modules.
  banner: { js: "const require = (await import('node:module')).createRequire(import.meta.url);" },
});
writeFileSync(`${OUT}package.json`, JSON.stringify({ main }));
