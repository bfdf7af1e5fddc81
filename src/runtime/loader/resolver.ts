/** Resolves imports as a bundler for browsers does. */
import { createRequire, isBuiltin } from 'node:module';
import { dirname } from 'node:path';
import type { NapiResolveOptions, ResolverFactory } from 'oxc-resolver';
import { localPath } from '../support/user-module.js';
import { jitiFor } from './typescript.js';

const OPTIONS: NapiResolveOptions = {
  tsconfig: 'auto',
  aliasFields: ['browser'],
  mainFields: ['browser', 'main', 'module'],
  extensions: ['.js', '.mjs', '.cjs', '.ts', '.tsx', '.mts', '.cts', '.jsx', '.json'],
  extensionAlias: {
    '.js': ['.js', '.ts', '.tsx'],
    '.jsx': ['.jsx', '.tsx'],
    '.mjs': ['.mjs', '.mts'],
    '.cjs': ['.cjs', '.cts'],
  },
};

/** Returns none if the library lacks its binary, as after `npm install --omit=optional`. */
function nativeResolvers(): ResolverFactory[] {
  let Factory: typeof ResolverFactory;
  try {
    Factory = createRequire(import.meta.url)('oxc-resolver').ResolverFactory;
  } catch {
    return [];
  }
  // A package's CommonJS build is preferred, because it needs no compiling.
  return ['require', 'import'].map((format) => {
    return new Factory({ ...OPTIONS, conditionNames: ['browser', format] });
  });
}

/** A resolver caches the file system until `clearCache`. */
export class ImportResolver {
  readonly #resolvers = nativeResolvers();

  clearCache(): void {
    for (const resolver of this.#resolvers) resolver.clearCache();
  }

  /** Returns the real path, or false if the `browser` field of package.json excludes the module. */
  resolve(id: string, importer: string): string | false | undefined {
    if (this.#resolvers.length === 0 && !isBuiltin(id)) {
      const url = jitiFor(importer).esmResolve(id, { try: true });
      return url === undefined ? undefined : localPath(url);
    }
    for (const resolver of this.#resolvers) {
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
}
