/** Loads a module as a new thread would, although this thread may have run an earlier version. */
import type { UserModule } from '../support/user-module.js';
import { editedFiles, freshUrlOf } from './hooks.js';
import { loadModule } from './load.js';

/**
 * Node.js never runs a file twice. If the module or one of the user's files that it imports has
 * been edited since its first load, this function therefore runs a separate copy of them.
 */
export async function loadCurrentModule(url: string): Promise<UserModule> {
  const edited = editedFiles();
  if (edited.size === 0) return loadModule(url);
  const { files } = await (await import('./module-hash.js')).hashModule(url);
  const paths = files.map(([path]) => path);
  return loadModule(paths.some((path) => edited.has(path)) ? freshUrlOf(url, paths) : url);
}
