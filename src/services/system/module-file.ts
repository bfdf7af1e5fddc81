/** Finds and loads the file that exports a system, in the application's thread. */
import { existsSync } from 'node:fs';
import { loadCurrentModule } from '../../runtime/loader/current.js';
import { ConclaveError, hasCode, messageOf, usage } from '../../runtime/support/errors.js';
import { localPath, moduleUrl } from '../../runtime/support/user-module.js';
import type { SystemDefinition } from './define.js';
import { requireSystem } from './load.js';

/** Throws `USAGE`. `needed` starts the message if the caller has given no path at all. */
export function moduleUrlOf(module: URL | string, needed: string): string {
  const example = "as in { module: new URL('./commit.ts', import.meta.url) }";
  if (typeof module !== 'string' && !(module instanceof URL)) throw usage(`${needed}, ${example}`);
  const url = moduleUrl(module);
  const path = localPath(url);
  if (path !== undefined && existsSync(path)) return url;
  throw usage(`there is no file '${path ?? url}'; give a path or a URL, ${example}`);
}

export async function loadDefinition(url: string): Promise<SystemDefinition> {
  try {
    return requireSystem(await loadCurrentModule(url));
  } catch (cause) {
    const code = hasCode(cause, 'USAGE') ? 'USAGE' : 'APP';
    throw new ConclaveError(code, `cannot run '${localPath(url)}': ${messageOf(cause)}`, { cause });
  }
}
