/**
 * Fails if sibling folders import each other in a loop, at any depth. A folder may import the files
 * of its parent, and the parent may import the folder.
 */
import { posix } from 'node:path';
import { importsOf, PRODUCT, sourcesIn } from '../build/sources.mjs';

/** For each folder, the sibling folders that it imports, each with one example. */
const imports = new Map();
for (const file of sourcesIn(PRODUCT)) {
  for (const target of importsOf(file)) {
    const [from, to] = [file, target].map((it) => posix.dirname(it).split('/'));
    const depth = from.findIndex((folder, at) => folder !== to[at]);
    if (depth === -1 || depth === to.length) continue;
    const [a, b] = [from, to].map((it) => it.slice(0, depth + 1).join('/'));
    imports.set(a, (imports.get(a) ?? new Map()).set(b, `${file} imports ${target}`));
  }
}

const checked = new Set();
function visit(path) {
  const folder = path.at(-1);
  const loop = path.slice(path.indexOf(folder));
  if (loop.length > 1) {
    console.error(`folders in a loop: ${loop.join(' → ')}`);
    for (const [at, it] of loop.slice(1).entries())
      console.error(`  ${imports.get(loop[at]).get(it)}`);
    process.exitCode = 1;
  } else if (!checked.has(folder)) {
    checked.add(folder);
    for (const next of imports.get(folder)?.keys() ?? []) visit([...path, next]);
  }
}
for (const folder of imports.keys()) visit([folder]);
