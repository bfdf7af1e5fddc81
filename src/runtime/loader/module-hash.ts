/**
 * Hashes a user's module and the user's own files that it imports, directly or not. Packages do not
 * count. The hashes depend only on the contents of the files, so a project can move. Data
 * directories store them, so the method must not change.
 */

import { createHash } from 'node:crypto';
import { readFileSync, realpathSync } from 'node:fs';
import { localPath } from '../support/user-module.js';
import { isOwnImport } from './frames.js';

/** Plain data, which another thread can pass to `hasChanged`. All hashes are SHA-256, in hex. */
export interface ModuleHash {
  readonly url: string;
  /** The hash of the module's own file. A `data:` URL or a package is hashed by its name. */
  readonly module: string;
  /** The hash of the imported files. Undefined if there are none. */
  readonly imports: string | undefined;
  /** The real path and the hash of each file, beginning with the module's own. */
  readonly files: readonly (readonly [path: string, hash: string])[];
  /** The packages that those files import, as `name@version`, sorted. */
  readonly packages: readonly string[];
}

/** A file without such a word has no imports. That saves loading the parser, which is slow. */
const MAY_IMPORT = /\b(import|require)\b|\bfrom\s*['"/]/;

/** Runs no code of the module. An import whose specifier is computed is not found. */
export async function hashModule(url: string): Promise<ModuleHash> {
  const entry = realPathOf(url);
  const source = entry === undefined ? undefined : contentOf(entry);
  if (entry === undefined || source === undefined) {
    return { url, module: sha256(url), imports: undefined, files: [], packages: [] };
  }
  const module = sha256(source);
  const { paths = [], packages = [] } = MAY_IMPORT.test(source.toString())
    ? await importsOf(entry)
    : {};
  const imported = paths.map((path) => [path, hashOfFile(path)] as const);
  const imports = paths.length > 0 ? sha256(imported.map(([, hash]) => hash).join()) : undefined;
  return { url, module, imports, files: [[entry, module], ...imported], packages };
}

/** Two modules have the same code if their digests are equal. */
export function digestOf({ module, imports }: Pick<ModuleHash, 'module' | 'imports'>): string {
  return sha256(`${module} ${imports}`);
}

/** Whether loading the module now would run other code than the code that was hashed. */
export async function hasChanged(hashed: ModuleHash): Promise<boolean> {
  const { url, files } = hashed;
  if (realPathOf(url) === files[0]?.[0]) {
    return files.some(([path, hash]) => hashOfFile(path) !== hash);
  }
  // A deploy may have pointed a symbolic link at another folder.
  return digestOf(await hashModule(url)) !== digestOf(hashed);
}

async function importsOf(entry: string): Promise<Record<'paths' | 'packages', string[]>> {
  const { packageOf, sourcesOf } = await import('./sources.js');
  const packages = new Set<string>();
  const isOwn: typeof isOwnImport = (path, ...rest) => {
    if (isOwnImport(path, ...rest)) return true;
    packages.add(packageOf(path));
    return false;
  };
  const paths: string[] = [];
  sourcesOf(entry, (path) => paths.push(path), isOwn);
  return { paths: paths.slice(1), packages: [...packages].sort() };
}

function realPathOf(url: string): string | undefined {
  try {
    return realpathSync(localPath(url) ?? url);
  } catch {
    return undefined;
  }
}

/** Returns undefined for a file that cannot be read. Loading the module reports that error. */
function contentOf(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch {
    return undefined;
  }
}

function hashOfFile(path: string): string {
  return sha256(contentOf(path) ?? '');
}

function sha256(data: Buffer | string): string {
  return createHash('sha256').update(data).digest('hex');
}
