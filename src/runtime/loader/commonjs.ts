/**
 * Lets compiled code import CommonJS. Node.js finds the names of such a module by scanning its
 * text, so it misses some that TypeScript allows.
 */
import { readFileSync } from 'node:fs';
import { findPackageJSON } from 'node:module';
import { pathToFileURL } from 'node:url';
import { isModuleNamespaceObject } from 'node:util/types';

type Exports = Record<string, unknown>;

export interface ImportSite {
  /** The importing file. */
  readonly path: string;
  readonly line: number;
  readonly specifier: string;
  readonly names: readonly string[];
}

/**
 * Returns an object with every export of a module, given the result of `import` or `require`.
 * Throws if an imported name is missing, as Node.js does for an ES module.
 */
export function exportsOf(loaded: Exports, { path, line, specifier, names }: ImportSite): Exports {
  const isWrapped = isModuleNamespaceObject(loaded) && 'module.exports' in loaded;
  const value = isWrapped ? loaded['module.exports'] : loaded;
  const exports = isModuleNamespaceObject(value) ? loaded : withDefault(value, path);
  const missing = names.find((name) => !(name in exports));
  if (missing === undefined) return exports;
  const problem = `The module '${specifier}' does not provide an export named '${missing}'`;
  // All calls of this function are on the first line of the compiled file.
  const stack = `SyntaxError: ${problem}\n    at ${path}:${line}:1`;
  throw Object.assign(new SyntaxError(problem), { stack });
}

function withDefault(value: unknown, importer: string): Exports {
  const exports: Exports = Object(value);
  const isCompiled = exports['__esModule'] === true && 'default' in exports;
  const main = isCompiled && !isDeclaredModule(importer) ? exports['default'] : value;
  const fields = Object.getOwnPropertyDescriptors(exports);
  return Object.create(exports, { ...fields, default: { value: main, enumerable: true } });
}

/** In such a file, a default import is the whole `module.exports`, for TypeScript and Node.js. */
function isDeclaredModule(path: string): boolean {
  if (/\.[cm][jt]s$/.test(path)) return /\.m[jt]s$/.test(path);
  const manifest = findPackageJSON(pathToFileURL(path));
  if (!manifest?.endsWith('package.json')) return false;
  return JSON.parse(readFileSync(manifest, 'utf8').trim()).type === 'module';
}
