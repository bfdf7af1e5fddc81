/**
 * Runs before a build. Removes files from `dist/` whose source no longer exists, and leaves the
 * others because a running program may be using them. If any output is missing, it forces a full
 * compilation.
 */
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../', import.meta.url));
const FOLDERS = ['machines', 'actors', 'src', 'test', 'bench'];
const OUTPUT = /(\.d\.([cm]?)ts|\.([cm]?)js(\.map)?)$/;
/** `page.mjs` builds the visualizer, so the compiler writes no output for these sources. */
const PAGE = /^src[\\/]tools[\\/]viz[\\/]page[\\/]/;

const filesIn = (folder) => {
  if (!existsSync(ROOT + folder)) return [];
  const entries = readdirSync(ROOT + folder, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => `${parentPath}/${name}`.slice(ROOT.length));
};

for (const folder of FOLDERS) {
  for (const file of filesIn(`dist/${folder}`)) {
    const source = file.slice('dist/'.length).replace(OUTPUT, (_, _type, a, b) => `.${a ?? b}ts`);
    const isCopiedLibrary = existsSync(ROOT + source.replace(/\.cts$/, '.d.cts'));
    if (!existsSync(ROOT + source) && !isCopiedLibrary) rmSync(ROOT + file);
  }
}
const isCompiled = (source) => {
  return existsSync(`${ROOT}dist/${source.replace(/\.([cm]?)ts$/, '.$1js')}`);
};
const sources = FOLDERS.flatMap(filesIn).filter((it) => /(?<!\.d)\.[cm]?ts$/.test(it));
if (!sources.every((source) => PAGE.test(source) || isCompiled(source))) {
  // Without its incremental state, the compiler writes every file again.
  rmSync(`${ROOT}dist/tsconfig.tsbuildinfo`, { force: true });
}
