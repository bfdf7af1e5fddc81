/** The fixture that runs the same Raft lab tests on worker threads, in real time. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RaftCluster } from '../../../src/services/raft/index.js';
import type { Outcome } from '../../../src/tools/cli/lab/suite.js';
import { LabNetwork } from '../../../src/tools/labs/lab-network.js';
import { LIMIT_MILLIS } from '../../../src/tools/labs/lab-test.js';
import { RaftLab } from '../../../src/tools/labs/raft/raft-lab.js';
import {
  LAB_OPTIONS,
  networkOf,
  type RaftLabPlan,
  type RaftScript,
  serverNames,
} from '../../../src/tools/labs/raft/raft-plan.js';
import { ThreadWorld } from './thread-world.js';

export async function runOnThreads(
  plan: RaftLabPlan,
  script: RaftScript,
  seed: number,
): Promise<Outcome> {
  const dataDir = await mkdtemp(join(tmpdir(), 'conclave-labs-'));
  const names = serverNames(plan);
  const module = new URL('./thread-service.js', import.meta.url);
  const raft = await RaftCluster.start({
    nodes: names,
    dataDir,
    options: LAB_OPTIONS,
    service: { module, input: { snapshotEvery: plan.snapshotEvery ?? 0 } },
    network: { seed },
  });
  try {
    const world = new ThreadWorld(raft, seed);
    const network = new LabNetwork(world.network, networkOf(plan));
    const lab = new RaftLab(world, network, names);
    world.follow((server, report) => lab.reported(names.indexOf(server), report));
    await world.run(script(lab), LIMIT_MILLIS);
    return {
      failure: world.failure,
      millis: world.nowMillis(),
      calls: undefined,
      bytes: undefined,
      operations: lab.committed,
      traceHash: undefined,
    };
  } finally {
    await raft.close();
    await rm(dataDir, { recursive: true, force: true });
  }
}
