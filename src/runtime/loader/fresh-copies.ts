/** Runs a user's module repeatedly in one thread, each time with its own module variables. */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, join, relative, sep } from 'node:path';
import { compileFunction } from 'node:vm';
import { createJiti, type Jiti } from 'jiti';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { MODULE_FILE, TYPESCRIPT_FILE, UserModule } from '../support/user-module.js';
import { jitiFor } from './typescript.js';

const PARAMETERS = ['exports', 'require', 'module', '__filename', '__dirname'];
/** Compiled code calls these instead of `import()` and `import.meta.resolve()`. */
const HELPERS = ['jitiImport', 'jitiESMResolve'];

type Modules = Map<string, { exports: { __esModule?: true } }>;

/**
 * Returns a function that runs the file and the files it imports again. Packages are loaded once.
 * The function is synchronous, so it throws a SyntaxError for a file with top-level `await`.
 */
export function freshCopiesOf(entry: string): () => UserModule {
  const compiled = new Map<string, ReturnType<typeof compile>>();
  const run = (path: string, modules: Modules): { __esModule?: true } => {
    const known = modules.get(path);
    if (known !== undefined) return known.exports;
    const module = { exports: {} };
    modules.set(path, module);
    const { jiti, body, paths, packages } = getOrAdd(compiled, path, () => compile(path));
    const require = (id: string): unknown => {
      const file = getOrAdd(paths, id, () => ownFileOf(id, path, jiti));
      if (MODULE_FILE.test(file)) return run(file, modules);
      if (!file.endsWith('.json')) return getOrAdd(packages, id, () => jiti(id));
      const parse = () => ({ exports: JSON.parse(readFileSync(file, 'utf8').trimStart()) });
      return getOrAdd(modules, file, parse).exports;
    };
    const helpers = [jiti.import, jiti.esmResolve];
    body.call(module.exports, module.exports, require, module, path, dirname(path), ...helpers);
    return module.exports;
  };
  return () => {
    const exports = run(entry, new Map());
    return UserModule.of(exports.__esModule ? exports : { default: exports });
  };
}

/** Resolves an import by path, URL, `#alias` or tsconfig alias. Returns '' for a package. */
function ownFileOf(id: string, importer: string, jiti: Jiti): string {
  const name = /^(@[^/]+\/)?\w[^/]*/.exec(id)?.[0];
  if (isBuiltin(id) || name === 'conclave') return '';
  // The real path of a linked package is outside node_modules.
  const folders = createRequire(importer).resolve.paths(id) ?? [];
  if (name !== undefined && folders.some((it) => existsSync(join(it, name)))) return '';
  const file = jiti.resolve(id);
  return relative(importer, file).split(sep).includes('node_modules') ? '' : file;
}

function compile(filename: string) {
  const code = createJiti(filename, { fsCache: false }).transform({
    filename,
    source: readFileSync(filename, 'utf8'),
    ts: TYPESCRIPT_FILE.test(filename),
  });
  return {
    jiti: jitiFor(filename),
    body: compileFunction(code, [...PARAMETERS, ...HELPERS], { filename }),
    paths: new Map<string, string>(),
    packages: new Map<string, unknown>(),
  };
}
