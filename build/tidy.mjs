/** Compares the compiler's output in `dist/` with the list of sources. */
import { existsSync, rmSync } from 'node:fs';
import { COMPILED, filesIn, ROOT } from './sources.mjs';

const OUTPUT = /(\.d\.([cm]?)ts|\.([cm]?)js(\.map)?)$/;

/** Removes the output of deleted sources. The rest stays, because a program may be using it. */
export function removeOrphans() {
  const files = COMPILED.flatMap((folder) => filesIn(`dist/${folder}`));
  for (const file of files.filter((it) => OUTPUT.test(it))) {
    const source = file.slice('dist/'.length).replace(OUTPUT, (_, _type, a, b) => `.${a ?? b}ts`);
    const isCopiedLibrary = existsSync(ROOT + source.replace(/\.cts$/, '.d.cts'));
    if (!existsSync(ROOT + source) && !isCopiedLibrary) rmSync(ROOT + file);
  }
}

/** Returns the modules that the compiler writes. `page.mjs` builds the visualizer instead. */
export function outputsOf(sources) {
  return sources
    .filter((it) => /(?<!\.d)\.[cm]?ts$/.test(it) && !it.startsWith('src/tools/viz/page/'))
    .map((it) => `dist/${it.replace(/ts$/, 'js')}`);
}
