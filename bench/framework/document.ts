/** The output of `conclave bench --json`: the results, the machine and the software versions. */
import type { Machine, Versions } from './machine.js';
import type { BenchmarkReport } from './runner.js';

export interface BenchmarkDocument {
  readonly machine: Machine;
  readonly versions: Versions;
  readonly benchmarks: readonly BenchmarkReport[];
}
