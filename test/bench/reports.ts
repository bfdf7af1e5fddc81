/** Builds benchmark reports from given rows, without measuring. */
import type { Benchmark, Rivalry, Row } from '../../bench/framework/benchmark.js';
import {
  type BenchmarkReport,
  type RunSettings,
  runBenchmark,
} from '../../bench/framework/runner.js';

export const MACHINE = { cpu: 'a CPU', cores: 2, memoryGB: 4, system: 'linux' };

const RIVALRY: Rivalry = {
  ours: 'Conclave',
  rivals: ['etcd', 'tuned etcd'],
  better: { 'operations/s': 'higher', ms: 'lower' },
};

export function reportOfRuns(
  runs: readonly (readonly Row[])[],
  benchmark: Partial<Benchmark> = {},
  settings: Partial<RunSettings> = {},
): Promise<BenchmarkReport> {
  const fixed: Benchmark = {
    name: 'fixed',
    description: 'd',
    options: [],
    rivalries: [RIVALRY],
    ...benchmark,
    runs: { full: runs.length, quick: 1 },
    run: ({ run }) => runs[run - 1] ?? [],
  };
  const { signal } = new AbortController();
  const defaults = { quick: false, seed: 1, against: [], options: {}, progress: () => {}, signal };
  return runBenchmark(fixed, { ...defaults, ...settings });
}

export function reportOf(rows: readonly Row[]): Promise<BenchmarkReport> {
  return reportOfRuns([rows]);
}
