/**
 * Compares a MapReduce job on Slurm with the same job on threads. The benchmark starts a real Slurm
 * cluster whose two nodes are this machine. Both jobs use the same CPUs and disk, so any difference
 * is overhead. Each command is timed from start to exit, and the outputs must be equal. CPU time
 * covers Conclave's processes but not Slurm's.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { localDirectory } from './framework/leftovers.js';
import { CORPUS_SIZE_OPTION } from './framework/options.js';
import { makeCorpus, repeated } from './mapreduce-corpus.js';
import { lacksSlurm, Slurm } from './peers/slurm.js';
import { notingUsage, usageIn } from './peers/usage.js';

const MAIN = fileURLToPath(new URL('../src/cli/main.js', import.meta.url));
const FILES = 20;
const WORKERS = 2;
/** A larger input repeats the same corpus. */
const CORPUS_MB_MAX = 200;
const run = promisify(execFile);

async function measureBoth(slurm: Slurm, directory: string, context: RunContext): Promise<Row[]> {
  const { option, progress, signal } = context;
  const copies = Math.ceil(option('size') / CORPUS_MB_MAX);
  const totalBytes = (option('size') * 1e6) / copies;
  const files = makeCorpus({ directory: join(directory, 'corpus'), totalBytes, files: FILES });
  const input = repeated(files, join(directory, 'input'), copies);
  const rows: Row[] = [];
  for (const on of ['threads', 'slurm']) {
    const usage = join(directory, `${on}.usage`);
    const job = ['wc', input, '--on', on, '--out', join(directory, on), '--workers', `${WORKERS}`];
    const env = { ...slurm.env, ...notingUsage(usage) };
    const beganMs = performance.now();
    await run(process.execPath, [MAIN, 'mapreduce', ...job], { env, signal });
    const seconds = (performance.now() - beganMs) / 1000;
    // The last task may exit after the command does.
    while (slurm.ask('squeue', '--noheader') !== '') await pause(100, undefined, { signal });
    const { cpuSeconds, peakMB } = usageIn(usage);
    progress(`on ${on}: ${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU time`);
    rows.push({
      name: `on ${on}`,
      cell: { case: `on ${on}`, column: 'elapsed' },
      unit: 's',
      value: seconds,
    });
    rows.push({
      name: `on ${on}: processor`,
      cell: { case: `on ${on}`, column: 'CPU' },
      unit: 's',
      value: cpuSeconds,
    });
    rows.push({
      name: `on ${on}: largest process`,
      cell: { case: `on ${on}`, column: 'largest process' },
      unit: 'MB',
      value: peakMB,
    });
  }
  await run('diff', ['-rq', 'threads', 'slurm'], { cwd: directory });
  return rows;
}

async function measure(context: RunContext): Promise<readonly Row[]> {
  const lack = lacksSlurm();
  if (lack !== false) {
    context.progress(`skipped: this benchmark ${lack}`);
    return [];
  }
  const home = mkdtempSync(join(tmpdir(), 'slurm-'));
  const directory = resolve(localDirectory());
  let slurm: Slurm | undefined;
  try {
    slurm = await Slurm.start(home);
    return await measureBoth(slurm, directory, context);
  } finally {
    await slurm?.stop();
    for (const path of [home, directory]) rmSync(path, { recursive: true, force: true });
  }
}

const COMPARISONS = ['', ': processor'].map((it) => ({
  of: `on slurm${it}`,
  to: `on threads${it}`,
}));

export const slurmBenchmark: Benchmark = {
  name: 'slurm',
  description:
    'word count on a local two-node Slurm cluster, compared with the same job on threads',
  options: [{ ...CORPUS_SIZE_OPTION, description: 'size of the input' }],
  runs: { full: 3, quick: 1 },
  // No warm-up is needed: every process is new, and the input is already in the page cache.
  warmUp: false,
  comparisons: () => (lacksSlurm() === false ? COMPARISONS : []),
  configuration: () => ({ workers: WORKERS, reduces: 10 }),
  run: measure,
};
