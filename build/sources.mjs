/** Lists the files that the build reads, and hashes their contents. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { posix } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The project's folder, with a trailing separator. */
export const ROOT = fileURLToPath(new URL('../', import.meta.url));
export const PRODUCT = ['machines', 'actors', 'src'];
export const COMPILED = [...PRODUCT, 'test', 'bench'];

/** Editors' backup files have other extensions. */
const SOURCE = /\.([cm]?ts|css|html)$|^src\/.*\.go$|^build\/.*\.(mjs|txt)$|^test\/tsconfig\.json$/;
const RELATIVE_IMPORT = /(?:from |import\(|import )['"](\.[^'"]+)['"]/g;

/** Returns `fallback` if the path is missing, as it briefly is while some editors save. */
function unlessMissing(read, fallback) {
  try {
    return read();
  } catch (error) {
    if (error.code === 'ENOENT') return fallback;
    throw error;
  }
}

/** Returns paths from the root, with `/`. Like the compiler, it skips packages and hidden files. */
export function filesIn(folder) {
  return unlessMissing(() => readdirSync(ROOT + folder, { withFileTypes: true }), [])
    .filter(({ name }) => !name.startsWith('.') && name !== 'node_modules')
    .flatMap((it) => (it.isDirectory() ? filesIn(`${folder}/${it.name}`) : `${folder}/${it.name}`));
}

export function sourcesIn(folders) {
  const files = folders.flatMap(filesIn);
  return files.filter((path) => SOURCE.test(path)).sort();
}

/** Returns the bytes of a file. A missing file is empty. */
export function contentOf(path) {
  return unlessMissing(() => readFileSync(ROOT + path), Buffer.alloc(0));
}

/** Returns the targets of a file's relative imports, as paths from the root. */
export function importsOf(path, pattern = RELATIVE_IMPORT) {
  const matches = String(contentOf(path)).matchAll(pattern);
  return [...matches].map(([, target]) => posix.join(path, '..', target));
}

/** Returns a hash that changes with every save, even with one that restores earlier content. */
export function versionOf(folders) {
  const stats = sourcesIn(folders).map((path) => {
    const { ino, size, mtimeMs, ctimeMs } = statSync(ROOT + path, { throwIfNoEntry: false }) ?? {};
    return [path, ino, size, mtimeMs, ctimeMs];
  });
  return hashOf(stats.join());
}

export function hashOf(content) {
  return createHash('sha1').update(content).digest('hex');
}
