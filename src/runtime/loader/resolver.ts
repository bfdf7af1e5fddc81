/** Resolves imports as a bundler for browsers does. */
import { dirname } from 'node:path';
import { type NapiResolveOptions, ResolverFactory } from 'oxc-resolver';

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

/** A resolver caches the file system until `clearCache`. */
export class ImportResolver {
  /** A package's CommonJS build is preferred, because it needs no compiling. */
  readonly #resolvers = ['require', 'import'].map((format) => {
    return new ResolverFactory({ ...OPTIONS, conditionNames: ['browser', format] });
  });

  clearCache(): void {
    for (const resolver of this.#resolvers) resolver.clearCache();
  }

  /** Returns the real path, or false if the `browser` field of package.json excludes the module. */
  resolve(id: string, importer: string): string | false | undefined {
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
