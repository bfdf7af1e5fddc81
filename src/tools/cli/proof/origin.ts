/** Records the code version and the machine for a measurement. */
import { execFileSync } from 'node:child_process';
import { arch, cpus, platform, release } from 'node:os';
import { fileURLToPath } from 'node:url';
import { packageVersion } from '../../../runtime/platform/package-version.js';
import type { Origin } from './evidence.js';

const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url));

export function originOf(): Origin {
  const processors = cpus();
  return {
    version: packageVersion(),
    commit: commitOf(ROOT),
    date: new Date().toISOString().slice(0, 10),
    node: process.versions.node,
    cpu: processors[0]?.model.trim() ?? 'unknown',
    cores: processors.length,
    system: `${platform()} ${release()} ${arch()}`,
  };
}

/**
 * Returns the Git commit of Conclave's own clone. Returns null for an installed package, even if
 * the package is inside another project's repository.
 */
function commitOf(folder: string): string | null {
  const git = (...words: readonly string[]): string => {
    const stdio = ['ignore', 'pipe', 'ignore'] as const;
    return execFileSync('git', words, { cwd: folder, encoding: 'utf8', stdio: [...stdio] }).trim();
  };
  try {
    if (git('rev-parse', '--show-prefix') !== '') return null;
    const isChanged = git('status', '--porcelain', '--untracked-files=no') !== '';
    return git('rev-parse', '--short=12', 'HEAD') + (isChanged ? '+' : '');
  } catch {
    return null;
  }
}
