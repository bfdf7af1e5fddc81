/**
 * Resolves imports as a bundler for browsers does. If the project has a file for Node.js and one
 * for browsers, the file for Node.js wins, so that both loads create the same machine.
 */
import { createRequire, isBuiltin } from 'node:module';
import { dirname } from 'node:path';
import type { NapiResolveOptions, ResolverFactory } from 'oxc-resolver';
import { localPath } from '../support/user-module.js';
import { isLibrary } from './frames.js';
import { jitiFor } from './jiti.js';

const OPTIONS: NapiResolveOptions = {
  tsconfig: 'auto',
  extensions: ['.js', '.mjs', '.cjs', '.ts', '.tsx', '.mts', '.cts', '.jsx', '.json'],
  extensionAlias: {
    '.js': ['.js', '.ts', '.tsx'],
    '.jsx': ['.jsx', '.tsx'],
    '.mjs': ['.mjs', '.mts'],
    '.cjs': ['.cjs', '.cts'],
  },
};

const PLATFORMS = {
  node: { mainFields: ['main', 'module'] },
  browser: { mainFields: ['browser', 'main', 'module'], aliasFields: ['browser'] },
};

/** Returns none if the library lacks its binary, as after `npm install --omit=optional`. */
function nativeResolvers(platform: keyof typeof PLATFORMS): ResolverFactory[] {
  let Factory: typeof ResolverFactory;
  try {
    Factory = createRequire(import.meta.url)('oxc-resolver').ResolverFactory;
  } catch {
    return [];
  }
  // A package's CommonJS build is preferred, because it needs no compiling.
  return ['require', 'import'].map((format) => {
    return new Factory({ ...OPTIONS, ...PLATFORMS[platform], conditionNames: [platform, format] });
  });
}

/** A resolver caches the file system until `clearCache`. */
export class ImportResolver {
  readonly #node = nativeResolvers('node');
  readonly #browser = nativeResolvers('browser');

  clearCache(): void {
    for (const resolver of [...this.#node, ...this.#browser]) resolver.clearCache();
  }

  /** Returns the real path, or false if the `browser` field of package.json excludes the module. */
  resolve(id: string, importer: string): string | false | undefined {
    if (this.#node.length === 0 && !isBuiltin(id)) {
      const url = jitiFor(importer).esmResolve(id, { try: true });
      return url === undefined ? undefined : localPath(url);
    }
    const own = !isLibrary(importer) && firstMatch(this.#node, id, importer);
    return own && !isLibrary(own) ? own : firstMatch(this.#browser, id, importer);
  }
}

function firstMatch(
  all: ResolverFactory[],
  id: string,
  importer: string,
): string | false | undefined {
  for (const resolver of all) {
    const { path, error } = resolver.resolveFileSync(importer, id);
    if (error?.startsWith('Path is ignored')) return false;
    if (path !== undefined && path !== importer) return path;
    // Ignore tsconfig.json. It may be invalid, or its `baseUrl` may hide a package behind the
    // importer, which has the same name.
    const found = resolver.sync(dirname(importer), id).path;
    if (found !== undefined) return found;
  }
  return undefined;
}
