/** Loads a user's JavaScript or TypeScript module in this thread. */
import { fileURLToPath } from 'node:url';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { codeOf } from '../support/errors.js';
import { localPath, TYPESCRIPT_FILE, UserModule } from '../support/user-module.js';

const loaded = new Map<string, Promise<UserModule>>();

/**
 * Runs the module at a `file:` URL, once per thread, and always compiles TypeScript. A command
 * calls `inspectModule` for the module first.
 */
export function loadModule(url: string): Promise<UserModule> {
  return getOrAdd(loaded, url, async () => {
    const path = fileURLToPath(url);
    if (TYPESCRIPT_FILE.test(path)) return compile(path);
    return UserModule.load(url).catch((error) => compileAfterFailure(path, error));
  });
}

/**
 * Imports any URL or package with Node.js, and thus with the program's own loaders. It compiles
 * only a file that Node.js refuses, so a module that throws an exception does not run twice.
 */
export async function importOrCompile(url: string): Promise<UserModule> {
  try {
    return await UserModule.load(url);
  } catch (error) {
    const path = localPath(url);
    const isRefused = error instanceof SyntaxError || /^ERR_/.test(codeOf(error) ?? '');
    if (path === undefined || !isRefused) throw error;
    // The module's own code can throw such errors too, for example from `JSON.parse`.
    const { isThrownByModule } = await import('./frames.js');
    if (isThrownByModule(String(Object(error).stack))) throw error;
    return compileAfterFailure(path, error);
  }
}

async function compileAfterFailure(path: string, error: unknown): Promise<UserModule> {
  const { needsCompiler, encodingErrorIn } = await import('./sources.js');
  if (needsCompiler(path, error)) return compile(path);
  throw encodingErrorIn(path) ?? error;
}

async function compile(path: string): Promise<UserModule> {
  const { jitiFor } = await import('./typescript.js');
  try {
    const exports = await jitiFor(path).import<{ __esModule?: true } | null>(path);
    return UserModule.of(exports?.__esModule ? exports : { default: exports });
  } catch (error) {
    const { encodingErrorIn } = await import('./sources.js');
    throw encodingErrorIn(path) ?? error;
  }
}
