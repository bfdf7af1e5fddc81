/** Sets up jiti, which resolves and compiles TypeScript. It runs no module: see `hooks.ts`. */
import { createRequire, isBuiltin } from 'node:module';
import { fileURLToPath } from 'node:url';
import type { createJiti, Jiti } from 'jiti';
import type { SyntaxPath } from './syntax.js';

/** Returns the resolver and compiler for the project that contains this file. */
export function jitiFor(path: string): Jiti {
  // Most modules need no jiti, and a hook cannot wait for an import.
  const create: typeof createJiti = createRequire(import.meta.url)('jiti').createJiti;
  // The cache would be in a temporary directory to which other users can write.
  const options = { fsCache: false };
  // jiti calls `require.resolve`, which must not get the help that the hooks give to the file.
  const sibling = `${path}.jiti`;
  try {
    return create(sibling, { ...options, tsconfigPaths: true });
  } catch {
    // tsconfig.json may extend a package that is not installed here. Most modules need no `paths`.
    return create(sibling, options);
  }
}

/** Returns the path of the file that an import names, if there is one. */
export function importedPath(jiti: Jiti, specifier: string): string | undefined {
  const url = isBuiltin(specifier) ? undefined : jiti.esmResolve(specifier, { try: true });
  return url?.startsWith('file:') ? fileURLToPath(url) : undefined;
}

/**
 * Put this before compiled code that has decorators. Without the package `reflect-metadata`, jiti
 * uses a decorator for the metadata that erases the decorated method.
 */
export const DECORATOR_HEAD =
  "'use strict';const Reflect = Object.create(globalThis.Reflect, " +
  '{ metadata: { get: () => globalThis.Reflect.metadata ?? (() => () => {}) } });';

export function hasDecorators(program: SyntaxPath): boolean {
  let isFound = false;
  const enter = ({ node }: SyntaxPath): void => {
    isFound ||= node.type === 'Decorator';
  };
  program.traverse({ enter });
  return isFound;
}
