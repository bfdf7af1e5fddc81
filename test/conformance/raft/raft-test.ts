/** Builds a Raft lab test from its script, for the simulator and optionally for threads. */
import type { LabTest } from '../suite.js';
import type { RaftLabPlan, RaftScript } from './raft-plan.js';
import { runInSimulator } from './sim-bed.js';
import { runOnThreads } from './thread-bed.js';

export function raftTest(
  part: string,
  name: string,
  plan: RaftLabPlan,
  script: RaftScript,
): LabTest {
  return {
    lab: 'raft',
    part,
    name,
    servers: plan.servers,
    run: (options) => runInSimulator(plan, script, options),
    ...(plan.onThreads && { runOnThreads: (seed) => runOnThreads(plan, script, seed) }),
  };
}
