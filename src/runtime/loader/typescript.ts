/**
 * Configures jiti, which compiles and runs TypeScript. Its option `interopDefault` wraps modules in
 * proxies that return stale values for `export let` and in circular imports. This file turns the
 * proxies off, and uses Babel's `__esModule` convention instead.
 */
import { createRequire } from 'node:module';
import { isModuleNamespaceObject } from 'node:util/types';
import { createJiti, type Jiti, type JitiOptions } from 'jiti';
import { localPath } from '../support/user-module.js';
import { isIgnoredAsset, loadsForDrawing } from './assets.js';
import { compiledFiles } from './compiled.js';
import { importInOrder } from './import-order.js';
import { IMPORT_NAMES } from './syntax.js';

type Exports = Record<string, unknown>;
type Import = (...given: unknown[]) => Promise<Exports>;
type Transform = NonNullable<JitiOptions['transform']>;

const WRAPPER = 'conclave:wrap-loaders';
/** Compiled code calls `jitiImport` for each import. This text must not add a line. */
const PRELUDE =
  '"use strict";[jitiImport, require] = ' +
  `require("${WRAPPER}")(module.filename, jitiImport, require);`;

/** Returns the loader for the project that contains this file. */
export function jitiFor(path: string): Jiti {
  const compile = createJiti(path, { fsCache: false }).options.transform as Transform;
  const options: JitiOptions = {
    // The cache would be in a temporary directory to which other users can write.
    fsCache: false,
    // A compiled second copy of these packages would have its own classes and state. The
    // installed examples are outside dist/, and need the compiler.
    nativeModules: ['conclave/dist', 'xstate'],
    jsx: { runtime: 'automatic' },
    interopDefault: false,
    virtualModules: { [WRAPPER]: wrapLoaders },
    transform: (input) => {
      const { filename, source } = input;
      const isDrawing = loadsForDrawing();
      const key = `${filename} ${input.async} ${isDrawing}`;
      // The caller's own plugins must run each time, and their result is not the module's code.
      const isCached = input.babel?.['plugins'] === undefined;
      const known = isCached ? compiledFiles.get(key) : undefined;
      if (known?.source === source) return { code: known.code };
      const plugins = [...(input.babel?.['plugins'] ?? []), IMPORT_NAMES];
      const babel = { ...input.babel, ...(isDrawing && { plugins }) };
      const result = compile({ ...input, babel, interopDefault: true });
      const code = PRELUDE + result.code.replace(/^#!/, '//');
      if (isCached && !result.error) compiledFiles.set(key, { source, code });
      return { ...result, code };
    },
  };
  try {
    return createJiti(path, { ...options, tsconfigPaths: true });
  } catch {
    // tsconfig.json may extend a package that is not installed here. Most modules need no `paths`.
    return createJiti(path, options);
  }
}

function wrapLoaders(importer: string, load: Import, require: Jiti): [Import, Jiti] {
  const pathOf = (id: string): string =>
    localPath(require.esmResolve(id, { try: true }) ?? '') ?? id;
  // jiti would add a field `default` to the data, which a lookup in a table would then find.
  const requireJson = createRequire(importer);
  const importModule: Import = async (id, ...rest) => {
    const path = pathOf(String(id));
    if (isIgnoredAsset(path)) return { __esModule: true, default: id };
    if (path.endsWith('.json')) return requireJson(path);
    const exports = await importInOrder(importer, path, () => load(id, ...rest));
    return isModuleNamespaceObject(exports) ? asCompiled(exports) : exports;
  };
  const apply = (_require: Jiti, _this: unknown, [id]: [string]): unknown => {
    const path = pathOf(id);
    if (isIgnoredAsset(path)) return id;
    return path.endsWith('.json') ? requireJson(path) : require(id);
  };
  return [importModule, new Proxy(require, { apply })];
}

/** Gives a module that Node.js has loaded the shape of a compiled module, with live bindings. */
function asCompiled(namespace: Exports): Exports {
  // For CommonJS this is `module.exports`, of whose names Node.js detects only some.
  const inner: Exports = Object(namespace['default']);
  const exports: Exports = Object.create(null, { __esModule: { value: true } });
  const expose = (owner: Exports, keys: string[], enumerable: boolean): void => {
    for (const key of keys.filter((it) => !(it in exports))) {
      Object.defineProperty(exports, key, { get: () => owner[key], enumerable });
    }
  };
  if (inner['__esModule'] === true) expose(inner, Object.keys(inner), true);
  expose(namespace, Object.keys(namespace), true);
  expose(inner, Object.keys(inner), false);
  return exports;
}
