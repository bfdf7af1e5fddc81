/**
 * Writes `dist/.npmignore`, which selects the built files of the package. It leaves out the tests,
 * the code that only browsers run, and the declarations that no entry point reaches.
 * `src/tools/cli/init-pack.ts` reads these rules too, so teach it any new kind of rule.
 */
import { writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { contentOf, filesIn, importsOf, PRODUCT, ROOT } from './sources.mjs';

const FOLDERS = [...PRODUCT, 'bench', 'bundles', 'lua', 'playground'];
/** Also matches the path in `new URL()`. */
const MODULE_PATH = /['"](\.[^'"\n]+\.c?js)['"]/g;

function reachableFrom(roots, targetsOf) {
  const files = new Set(roots);
  // The loop also visits the files that it adds.
  for (const file of files) for (const target of targetsOf(file)) files.add(target);
  return [...files].sort();
}

const { exports } = JSON.parse(contentOf('package.json'));
const entryPoints = Object.values(exports).flatMap(({ types }) => types ?? []);
const declarations = reachableFrom(entryPoints.map(posix.normalize), (file) =>
  importsOf(file).map((path) => path.replace(/\.([cm]?)js$/, '.d.$1ts')),
);

// The built pages contain the visualizer. The package needs only the modules that Node.js loads.
const modules = ['dist/src', 'dist/bench'].flatMap(filesIn).filter((it) => /\.c?js$/.test(it));
const roots = modules.filter((it) => !it.startsWith('dist/src/tools/viz/'));
const loaded = new Set(reachableFrom(roots, (file) => importsOf(file, MODULE_PATH)));

const patternOf = (file) => file.slice('dist'.length);
const patterns = [
  '/*',
  ...FOLDERS.map((folder) => `!/${folder}`),
  ...modules.filter((it) => !loaded.has(it)).map((it) => `${patternOf(it)}*`),
  '*.d.*ts',
  ...declarations.map((file) => `!${patternOf(file)}`),
];
writeFileSync(`${ROOT}dist/.npmignore`, `${patterns.join('\n')}\n`);
