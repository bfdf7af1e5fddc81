/** Finds the sources of imports that resolve only after a project is installed or built. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { globSync } from 'tinyglobby';
import type { ImportResolver } from './resolver.js';

/** The aliases that SvelteKit and Nuxt generate, or that only the bundler's configuration has. */
const ALIAS = /^(\$lib|[@~]{1,2})(?:\/|$)(.*)/;
const PACKAGE = /^((?:@[^/]+\/)?\w[^/]*)\/?(.*)/;
const WORKSPACE_DEPTH_MAX = 4;

interface Manifest {
  readonly folder: string;
  readonly name?: string;
  readonly version?: string;
  readonly workspaces?: unknown;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
}

/** Returns each valid package.json in the folders around a file, the nearest first. */
export function manifestsAbove(file: string): Manifest[] {
  const folder = dirname(resolve(file));
  return [...manifestIn(folder), ...(folder === dirname(folder) ? [] : manifestsAbove(folder))];
}

function manifestIn(folder: string): Manifest[] {
  try {
    return [{ ...JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8').trim()), folder }];
  } catch {
    return [];
  }
}

export class ProjectLayout {
  readonly #resolver: ImportResolver;
  #packages: readonly Manifest[] | undefined;

  constructor(resolver: ImportResolver) {
    this.#resolver = resolver;
  }

  resolve(id: string, importer: string): string | undefined {
    const firstIn = (root: string, folders: readonly string[], rest: string) => {
      const paths = folders.map((it) => this.#resolver.resolve(join(root, it, rest), importer));
      return paths.find(Boolean) || undefined;
    };
    const [, name, rest = ''] = ALIAS.exec(id) ?? PACKAGE.exec(id) ?? [];
    if (name === undefined) return undefined;
    if (ALIAS.test(id)) {
      const root = manifestsAbove(importer)[0]?.folder;
      return root && firstIn(root, name === '$lib' ? ['src/lib'] : ['src', 'app', ''], rest);
    }
    this.#packages ??= workspacePackages(importer);
    const folder = this.#packages.find((it) => it.name === name)?.folder;
    if (folder === undefined) return undefined;
    // A package can import itself by name, which applies its `exports`.
    const exported = this.#resolver.resolve(id, join(folder, 'package.json'));
    return exported || firstIn(folder, ['src', ''], rest);
  }
}

function workspacePackages(file: string): Manifest[] {
  const root = manifestsAbove(file).find(({ workspaces, folder }) => {
    return workspaces !== undefined || existsSync(join(folder, 'pnpm-workspace.yaml'));
  });
  if (root === undefined) return [];
  const options = { cwd: root.folder, ignore: '**/node_modules', deep: WORKSPACE_DEPTH_MAX };
  const files = globSync('**/package.json', { ...options, absolute: true });
  return files.sort().flatMap((it) => manifestIn(dirname(it)));
}
