/**
 * Finds the demo's input: the documentation of the installed npm packages. The search starts from
 * this module's location, so it works in a clone, in a dependency and in a global installation.
 */
import { type Dirent, existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ConclaveError } from '../../../runtime/support/errors.js';

export interface Documents {
  /** Absolute paths, sorted, each file once. */
  readonly files: readonly string[];
  readonly packageCount: number;
  readonly sizeBytes: number;
}

/** Matches the text files in a package: READMEs, changelogs, licences and guides. */
const DOCUMENT = /\.(md|markdown)$|^(readme|licen[cs]e|changelog|history)(\.txt)?$/i;

/** No more packages are added once the input reaches this size. */
const SIZE_BYTES_MAX = 8 * 2 ** 20;

/** Returns Conclave's package root, which is four levels above dist/src/tools/cli/demo. */
function packageRoot(): string {
  return fileURLToPath(new URL('../../../../../', import.meta.url)).replace(/[\\/]$/, '');
}

/**
 * Returns the documents of the packages installed in or next to the package at `root`. Throws an
 * `INPUT` error if there are none.
 */
export function findDocuments(root: string = packageRoot()): Documents {
  const files = new Map<string, number>();
  let packageCount = 0;
  let sizeBytes = 0;
  for (const path of installedPackages(root)) {
    const documents = documentsIn(path).filter((file) => !files.has(file));
    if (documents.length === 0 || sizeBytes >= SIZE_BYTES_MAX) continue;
    packageCount++;
    for (const file of documents) {
      const size = statSync(file).size;
      files.set(file, size);
      sizeBytes += size;
    }
  }
  if (files.size > 0) return { files: [...files.keys()].sort(), packageCount, sizeBytes };
  throw new ConclaveError(
    'INPUT',
    `found no package documentation to index for ${root}\nrun 'npm ci' to restore it; some ` +
      'tools remove *.md and LICENSE files from node_modules',
  );
}

/** Returns the package folders, sorted so that every run reads the same input. */
function installedPackages(root: string): string[] {
  const paths = packageFolders(root).flatMap((folder) => [...packagesIn(folder)]);
  return [...new Set(paths)].sort();
}

/** Returns the package's own `node_modules`, and the enclosing one if it is a dependency. */
function packageFolders(root: string): string[] {
  const folders = [join(root, 'node_modules')];
  for (let path = dirname(root); path !== dirname(path); path = dirname(path)) {
    if (basename(path) === 'node_modules') return [...folders, path];
  }
  return folders;
}

function* packagesIn(folder: string): Generator<string> {
  for (const entry of entriesOf(folder)) {
    const path = join(folder, entry.name);
    if (entry.name.startsWith('.')) continue;
    if (entry.name.startsWith('@')) yield* packagesIn(path);
    // Some package managers install symlinks. Resolve them so that each package appears once.
    else if (entry.isDirectory()) yield path;
    else if (entry.isSymbolicLink() && existsSync(path)) yield realpathSync(path);
  }
}

/** Lists the documents under `folder` recursively, skipping dotfiles and symlinks. */
function documentsIn(folder: string): string[] {
  const found: string[] = [];
  for (const entry of entriesOf(folder)) {
    const path = join(folder, entry.name);
    if (entry.name.startsWith('.')) continue;
    if (entry.isDirectory()) found.push(...documentsIn(path));
    else if (entry.isFile() && DOCUMENT.test(entry.name)) found.push(path);
  }
  return found;
}

function entriesOf(folder: string): Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true });
  } catch {
    return [];
  }
}

/**
 * Gives each file a unique base name that shows its origin, such as `xstate.README.md`. The name is
 * the path after the last `node_modules`. Characters other than letters, digits and `@.-_` become
 * dots.
 */
export function documentTitles(files: readonly string[]): ReadonlyMap<string, string> {
  const titles = new Map<string, string>();
  const taken = new Set<string>();
  for (const file of files) {
    const parts = file.split(/[\\/]/);
    const from = parts.lastIndexOf('node_modules') + 1;
    const plain = parts
      .slice(from || -2)
      .join('.')
      .replace(/[^\w@.-]+/g, '.');
    let title = plain;
    // Names that differ only in case are the same file on some systems.
    for (let n = 2; taken.has(title.toLowerCase()); n++) title = `${n}.${plain}`;
    taken.add(title.toLowerCase());
    titles.set(file, title);
  }
  return titles;
}
