/**
 * Runs a user's module repeatedly in one thread, each time with its own module variables. Node.js
 * never frees a module, and a simulation needs thousands of copies, so this file compiles the
 * user's files to functions. Call `loadModule` first, which checks the imports.
 */
import { existsSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, join, relative, sep } from 'node:path';
import { compileFunction } from 'node:vm';
import type { Jiti } from 'jiti';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { MODULE_FILE, TYPESCRIPT_FILE, UserModule } from '../support/user-module.js';
import { exportsOf } from './commonjs.js';
import { isCompiled } from './hooks.js';
import { DECORATOR_HEAD, hasDecorators, importedPath, jitiFor } from './jiti.js';
import { sourceText } from './sources.js';
import type { SyntaxPath } from './syntax.js';

const PARAMETERS = ['exports', 'require', 'module', '__filename', '__dirname'];
/** Compiled code calls these instead of `import()` and `import.meta.resolve()`. */
const HELPERS = ['jitiImport', 'jitiESMResolve'];
/** Marks a `require` that was an `import`, because that gets other exports from CommonJS. */
const IMPORT = 'import:';

type Exports = Record<string, unknown>;
type Modules = Map<string, { exports: Exports }>;

/**
 * Returns a function that runs the file and the files it imports again. Packages are loaded once.
 * The function is synchronous, so it throws for a file with top-level `await`.
 */
export function freshCopiesOf(entry: string): () => UserModule {
  const compiled = new Map<string, ReturnType<typeof compile>>();
  const run = (path: string, modules: Modules): Exports => {
    const known = modules.get(path);
    if (known !== undefined) return known.exports;
    const module = { exports: {} };
    modules.set(path, module);
    const { jiti, body, paths, packages } = getOrAdd(compiled, path, () => compile(path));
    const require = (request: string): unknown => {
      const isImport = request.startsWith(IMPORT);
      const id = isImport ? request.slice(IMPORT.length) : request;
      const asRequested = (it: Exports): Exports =>
        isImport ? exportsOf(it, { path, line: 1, specifier: id, names: [] }) : it;
      const file = getOrAdd(paths, id, () => ownFileOf(id, path, jiti));
      if (MODULE_FILE.test(file)) {
        const exports = run(file, modules);
        return compiled.get(file)?.isModule ? exports : asRequested(exports);
      }
      if (file.endsWith('.json')) {
        const parse = () => ({ exports: JSON.parse(sourceText(file)) });
        return asRequested(getOrAdd(modules, file, parse).exports);
      }
      return getOrAdd(packages, request, () => {
        const imported = isImport ? importedPath(jiti, id) : undefined;
        return asRequested(createRequire(path)(imported ?? id));
      });
    };
    const helpers = [async (id: string) => require(IMPORT + id), jiti.esmResolve];
    body.call(module.exports, module.exports, require, module, path, dirname(path), ...helpers);
    return module.exports;
  };
  return () => {
    const exports = run(entry, new Map());
    return UserModule.of(exports['__esModule'] ? exports : { default: exports });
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
  const jiti = jitiFor(filename);
  let isModule = false;
  let head = '';
  const pre = ({ path: program }: { path: SyntaxPath }): void => {
    if (hasDecorators(program)) head = DECORATOR_HEAD;
    for (const { node } of program.get('body')) {
      isModule ||= node.type.startsWith('Export') && node.exportKind !== 'type';
      if (node.source) Object.assign(node.source, { value: IMPORT + node.source.value });
    }
    if (isCompiled(filename)) return;
    // Babel removes an import whose names are unused, but Node.js runs its file.
    program.node.body = program.get('body').flatMap(({ node }) => {
      const isRun = node.type === 'ImportDeclaration' && node.importKind !== 'type';
      return isRun ? [{ ...node, specifiers: [] }, node] : [node];
    });
  };
  const result = jiti.options.transform?.({
    filename,
    source: sourceText(filename).replace(/^#!/, '//'),
    ts: TYPESCRIPT_FILE.test(filename),
    babel: { plugins: [{ pre }] },
  });
  if (result === undefined || result.error) throw new SyntaxError(result?.error.message);
  return {
    jiti,
    isModule,
    body: compileFunction(head + result.code, [...PARAMETERS, ...HELPERS], { filename }),
    paths: new Map<string, string>(),
    packages: new Map<string, unknown>(),
  };
}
