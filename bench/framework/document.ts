/** The output of `conclave bench --json`: the results, the machine and the software versions. */
import type { Machine, MachineLoad, Versions } from './machine.js';
import type { BenchmarkReport } from './runner.js';

export interface BenchmarkDocument {
  readonly machine: Machine;
  readonly versions: Versions;
  /** The load of the machine before the first benchmark. */
  readonly load?: MachineLoad;
  /** When the first benchmark started, in ISO 8601 format. */
  readonly date?: string;
  readonly commit?: string;
  readonly benchmarks: readonly BenchmarkReport[];
}
