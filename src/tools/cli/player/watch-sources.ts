/** Watches a file, its imports, and the configuration that affects how imports resolve. */
import { dirname, join, resolve } from 'node:path';
import { ImportResolver } from '../../../runtime/loader/resolver.js';
import { bundleModule } from './bundle-module.js';
import type { FileChanges } from './file-changes.js';

const CONFIGURATION = ['tsconfig.json', 'tsconfig.app.json', 'jsconfig.json', 'package.json'];
/** Each poll tries to resolve this many missing imports, the nearest to the file. */
const MISSING_MAX = 20;

export async function watchSources(
  file: string,
  changes: FileChanges,
  signal: AbortSignal,
): Promise<void> {
  changes.add(file);
  for (let path = resolve(file); path !== dirname(path); path = dirname(path)) {
    for (const name of CONFIGURATION) changes.add(join(dirname(path), name));
  }
  const missing: [id: string, importer: string][] = [];
  const resolver = new ImportResolver();
  changes.addCheck(() => {
    resolver.clearCache();
    return missing.slice(0, MISSING_MAX).some((it) => resolver.resolve(...it) !== undefined);
  });
  // The compiler caches its results for the real bundle, and the load reports any error.
  await bundleModule(file, {
    hasStandIns: true,
    skipsPackages: true,
    signal,
    onFile: (path) => changes.add(path),
    onMissing: (...it) => missing.push(it),
  }).catch(() => {});
}
