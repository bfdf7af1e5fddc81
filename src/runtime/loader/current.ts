/** Loads a module as a new thread would, although this thread may have run an earlier version. */
import { statSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { unixMs } from '../support/timers.js';
import type { UserModule } from '../support/user-module.js';
import { loadModule } from './load.js';

/** The Unix time at which this thread first loaded each URL. */
const loadedAtMs = new Map<string, number>();

/**
 * Node.js never runs a file twice. If the module or one of the user's files that it imports has
 * been edited since its first load, this function therefore runs a separate copy of them.
 */
export async function loadCurrentModule(url: string): Promise<UserModule> {
  const isFirst = !loadedAtMs.has(url);
  const sinceMs = getOrAdd(loadedAtMs, url, unixMs);
  if (isFirst) return loadModule(url);
  const { files } = await (await import('./module-hash.js')).hashModule(url);
  // A copy or an archive can keep the modification time, but not the time of the status change.
  const isEdited = files.some(([path]) => Math.floor(statSync(path).ctimeMs) > sinceMs);
  if (!isEdited) return loadModule(url);
  const { freshCopiesOf } = await import('./fresh-copies.js');
  return freshCopiesOf(fileURLToPath(url))();
}
