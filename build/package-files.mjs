/**
 * Writes `dist/.npmignore`, which keeps source maps, the compiled lessons, and the declarations
 * that no entry point reaches out of the package.
 */
import { writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { contentOf, ROOT } from './sources.mjs';

const RELATIVE_IMPORT = /(?:from |import\(|import )['"](\.[^'"]+)\.([cm]?)js['"]/g;

const { exports } = JSON.parse(contentOf('package.json'));
const entryPoints = Object.values(exports).flatMap(({ types }) => types ?? []);
const reachable = new Set(entryPoints.map((path) => posix.normalize(path)));
// The loop also visits the files that it adds.
for (const file of reachable) {
  for (const [, stem, kind] of String(contentOf(file)).matchAll(RELATIVE_IMPORT)) {
    reachable.add(posix.join(file, '..', `${stem}.d.${kind}ts`));
  }
}

const patterns = [
  '*.map',
  // The playground's HTML file contains this code.
  '/src/tools/viz/page',
  '/src/tools/viz/stories',
  '*.d.*ts',
  ...[...reachable].sort().map((file) => `!${file.slice('dist'.length)}`),
];
writeFileSync(`${ROOT}dist/.npmignore`, `${patterns.join('\n')}\n`);
