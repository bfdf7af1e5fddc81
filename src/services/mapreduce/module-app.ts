/** Loads the app of a user's module in this thread. */
import { fileURLToPath } from 'node:url';
import { loadModule } from '../../runtime/loader/load.js';
import { messageOf } from '../../runtime/support/errors.js';
import type { UserModule } from '../../runtime/support/user-module.js';
import type { App } from './app.js';
import { appOf, hasAppExports } from './app-exports.js';
import { AppError } from './attempt-errors.js';

/** Throws AppError when the module fails to load or lacks exports. */
export async function loadModuleApp(url: string): Promise<App> {
  const path = fileURLToPath(url);
  let module: UserModule;
  try {
    module = await loadModule(url);
    if (!hasAppExports(module)) module = await module.made();
  } catch (cause) {
    throw new AppError(`${path} failed to load: ${messageOf(cause)}`, { cause });
  }
  return appOf(path, module);
}
