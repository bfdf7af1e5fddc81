/** Loads a system from a user's files, as the commands do. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Test } from 'tap';
import { loadModule } from '../../../src/runtime/loader/load.js';
import { requireSystem } from '../../../src/services/system/load.js';
import { type Files, projectWith } from '../cli/user-project.js';

/** The first file exports the system. */
export async function systemIn(t: Test, files: Files) {
  const [first = ''] = Object.keys(files);
  return requireSystem(await loadModule(pathToFileURL(join(projectWith(t, files), first)).href));
}
