/** Loads a user's JavaScript or TypeScript module in this thread. */
import { getOrAdd } from '../../../actors/get-or-add.js';
import { localPath, UserModule } from '../support/user-module.js';
import { isConclave } from './frames.js';
import { prepareImport } from './hooks.js';

const loaded = new Map<string, Promise<UserModule>>();

/**
 * Imports a URL or a package with Node.js, and thus with the program's own loaders. A command calls
 * `inspectModule` for the module first.
 */
export function loadModule(url: string): Promise<UserModule> {
  return getOrAdd(loaded, url, async () => {
    const path = localPath(url);
    if (path !== undefined && isConclave(path)) return UserModule.load(url);
    await prepareImport(url);
    try {
      return await UserModule.load(url);
    } catch (error) {
      const { encodingErrorIn } = await import('./sources.js');
      throw (path && encodingErrorIn(path)) ?? error;
    }
  });
}
