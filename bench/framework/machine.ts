/** Describes the machine and the software versions, which are needed to compare results. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { arch, cpus, platform, release, totalmem } from 'node:os';

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGB: number;
  readonly system: string;
}

export type Versions = Readonly<Record<string, string>>;

export function describeMachine(): Machine {
  const cores = cpus();
  return {
    cpu: cores[0]?.model.trim() ?? 'unknown',
    cores: cores.length,
    memoryGB: Math.round(totalmem() / 2 ** 30),
    system: `${platform()} ${release()} ${arch()}`,
  };
}

/**
 * Returns the versions of Node.js, V8, Conclave and its libraries. XState's is the installed
 * version; the others are those pinned in package.json.
 */
export function describeVersions(): Versions {
  const manifest = new URL('../../../package.json', import.meta.url);
  const { version, dependencies } = JSON.parse(readFileSync(manifest, 'utf8')) as {
    version: string;
    dependencies: Record<string, string>;
  };
  const { node, v8 } = process.versions;
  const { version: xstate } = createRequire(import.meta.url)('xstate/package.json') as {
    version: string;
  };
  const libraries = ['piscina', 'msgpackr'].map((name) => [name, dependencies[name]]);
  return { conclave: version, node, v8, xstate, ...Object.fromEntries(libraries) };
}
