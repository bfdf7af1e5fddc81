/** Loads the JavaScript or TypeScript module of `charts`, `sim` or `mapreduce` in this thread. */
import { fileURLToPath } from 'node:url';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { TYPESCRIPT_FILE, UserModule } from '../support/user-module.js';

const loaded = new Map<string, Promise<UserModule>>();

/** Runs the module at a `file:` URL, once per thread. Call `inspectModule` for it first. */
export function loadModule(url: string): Promise<UserModule> {
  return getOrAdd(loaded, url, () => load(url));
}

async function load(url: string): Promise<UserModule> {
  const path = fileURLToPath(url);
  if (!TYPESCRIPT_FILE.test(path)) {
    try {
      return await UserModule.load(url);
    } catch (error) {
      const { needsCompiler } = await import('./sources.js');
      if (!needsCompiler(path, error)) throw error;
    }
  }
  const { jitiFor } = await import('./typescript.js');
  const exports = await jitiFor(path).import<{ __esModule?: true } | null>(path);
  return UserModule.of(exports?.__esModule ? exports : { default: exports });
}
