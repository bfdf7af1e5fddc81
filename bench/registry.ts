/** All benchmarks, in the order in which `conclave bench` runs them. */
import { amplification } from './amplification.js';
import { backupBenchmark } from './backup.js';
import { callsBenchmark } from './calls.js';
import { capacity } from './capacity.js';
import { checkerBenchmark } from './checker.js';
import { durableBenchmark } from './durable.js';
import { election } from './election.js';
import { exhaustiveBenchmark } from './exhaustive.js';
import { failover } from './failover.js';
import { familiesBenchmark } from './families.js';
import type { Benchmark } from './framework/benchmark.js';
import { mailbox } from './mailbox.js';
import { mapReduceBenchmark } from './mapreduce.js';
import { memory } from './memory.js';
import { migration } from './migration.js';
import { reads } from './reads.js';
import { recovery } from './recovery.js';
import { replicatedBenchmark } from './replicated.js';
import { restart } from './restart.js';
import { scriptsBenchmark } from './scripts.js';
import { simBenchmark } from './sim.js';
import { slurmBenchmark } from './slurm.js';
import { soak } from './soak.js';
import { stepBenchmark } from './step.js';
import { storeBenchmark } from './store.js';
import { throughput } from './throughput.js';

export const BENCHMARKS: readonly Benchmark[] = [
  stepBenchmark,
  mailbox,
  throughput,
  capacity,
  callsBenchmark,
  scriptsBenchmark,
  reads,
  storeBenchmark,
  durableBenchmark,
  familiesBenchmark,
  replicatedBenchmark,
  amplification,
  recovery,
  restart,
  backupBenchmark,
  soak,
  memory,
  migration,
  election,
  failover,
  simBenchmark,
  exhaustiveBenchmark,
  checkerBenchmark,
  mapReduceBenchmark,
  slurmBenchmark,
];
