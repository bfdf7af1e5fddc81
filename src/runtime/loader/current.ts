/** Loads a module as a new thread would, although this thread may have run an earlier version. */
import { realpathSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import type { UserModule } from '../support/user-module.js';
import { editedFiles, freshUrlOf } from './hooks.js';
import { loadModule } from './load.js';

/** Node.js remembers the failure of these URLs, although its cause may be gone. */
const failed = new Set<string>();

/**
 * Node.js never runs a file twice. If the module or one of the user's files that it imports has
 * been edited since its first load, this function therefore runs a separate copy of them.
 */
export async function loadCurrentModule(given: string): Promise<UserModule> {
  // A deploy may have pointed a symbolic link at another folder.
  const url = pathToFileURL(realpathSync(new URL(given))).href + new URL(given).search;
  const edited = editedFiles();
  const mayBeOutdated = edited.size > 0 || failed.has(url);
  const hash = mayBeOutdated && (await (await import('./module-hash.js')).hashModule(url));
  const paths = hash ? hash.files.map(([path]) => path) : [];
  const isOutdated = failed.has(url) || paths.some((path) => edited.has(path));
  return loadModule(isOutdated ? freshUrlOf(url, paths) : url).catch((error: unknown) => {
    failed.add(url);
    throw error;
  });
}
