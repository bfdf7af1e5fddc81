/** Describes the machine and the software versions, which are needed to compare results. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { arch, cpus, loadavg, platform, release, totalmem } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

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
  const { version, dependencies, devDependencies } = JSON.parse(readFileSync(manifest, 'utf8')) as {
    version: string;
    devDependencies: Record<string, string>;
    dependencies: Record<string, string>;
  };
  const { node, v8 } = process.versions;
  const { version: xstate } = createRequire(import.meta.url)('xstate/package.json') as {
    version: string;
  };
  const libraries = ['piscina', 'msgpackr'].map((name) => [
    name,
    dependencies[name] ?? devDependencies[name],
  ]);
  return { conclave: version, node, v8, xstate, ...Object.fromEntries(libraries) };
}

/** Returns a one-line description, such as `AMD EPYC, 2 cores, 24 GB, linux 6.1 x64`. */
export function machineLine({ cpu, cores, memoryGB, system }: Machine): string {
  return `${cpu}, ${cores} cores, ${memoryGB} GB, ${system}`;
}

/** The CPU use of other programs before a benchmark started. */
export interface MachineLoad {
  /** The share of all cores that was in use. */
  readonly cpuPercent: number;
  /** The one-minute load average. It is 0 on Windows. */
  readonly average: number;
  readonly isBusy: boolean;
}

const LOAD_SAMPLE_MS = 200;
const BUSY_PERCENT = 25;

/** Samples the CPU use of the machine, without that of this process. */
export async function measureLoad(): Promise<MachineLoad> {
  const read = () => {
    const times = cpus().map((core) => core.times);
    const { user, system } = process.cpuUsage();
    const busy = times.reduce((sum, it) => sum + it.user + it.nice + it.sys + it.irq, 0);
    const idle = times.reduce((sum, it) => sum + it.idle, 0);
    return { others: busy - (user + system) / 1000, total: busy + idle };
  };
  const before = read();
  await sleep(LOAD_SAMPLE_MS);
  const after = read();
  const share = (after.others - before.others) / Math.max(1, after.total - before.total);
  const cpuPercent = Math.round(100 * Math.min(1, Math.max(0, share)));
  return { cpuPercent, average: loadavg()[0] ?? 0, isBusy: cpuPercent >= BUSY_PERCENT };
}

/** Returns the commit of this checkout, or undefined in an installed package or without git. */
export function describeCommit(): string | undefined {
  const cwd = new URL('../../../', import.meta.url);
  if (!existsSync(new URL('.git', cwd))) return undefined;
  const words = ['describe', '--always', '--dirty', '--exclude=*'];
  const { status, stdout } = spawnSync('git', words, { cwd, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}
