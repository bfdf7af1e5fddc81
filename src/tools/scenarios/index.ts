/** The scenario registry. `swarm` picks from `SCENARIOS` by seed. */

import { parseSeed, stream } from '../../runtime/random/prng.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import type { ResolvedOptions, RunOptions } from '../sim/prepared-run.js';
import type { Scenario } from '../sim/scenario.js';
import { entriesScenario } from './entries/entries.js';
import { exactlyOnce } from './exactly-once.js';
import { identityScenario } from './identity.js';
import { kvScenario } from './kv/kv.js';
import { kvLab } from './kv/lab.js';
import { linksScenario } from './links/links.js';
import { mapReduceLab, mapReduceScenario, replicatedMapReduceScenario } from './mapreduce.js';
import { raftWithBadFiles } from './raft/bad-files.js';
import { raftElection } from './raft/election.js';
import { raftFailover } from './raft/failover.js';
import { raftLab } from './raft/lab.js';
import { raftWithOldDisk } from './raft/old-disk.js';
import { raftScenario } from './raft/raft.js';
import { raftSilence } from './raft/silence.js';
import { redisScenario } from './redis/redis.js';
import { remoteFailover } from './remote/failover.js';
import { remoteScenario } from './remote/remote.js';
import { replicatedSystem } from './replicated-system/replicated-system.js';
import { serversScenario } from './servers.js';
import { distantShards } from './shards/distant.js';
import { shardsLab } from './shards/lab.js';
import { shardsScenario } from './shards/shards.js';
import { kvOnSlowDisks, raftOnSlowDisks } from './slow-disks.js';
import { writeOrder } from './write-order.js';

export const SCENARIOS: readonly Scenario[] = [
  exactlyOnce,
  mapReduceScenario,
  raftScenario,
  kvScenario,
  redisScenario,
  shardsScenario,
  serversScenario,
  remoteScenario,
  entriesScenario,
];

/** Scenarios that `swarm` never picks: the interactive ones, and variants of those above. */
export const LABS: readonly Scenario[] = [
  raftLab,
  kvLab,
  shardsLab,
  mapReduceLab,
  replicatedMapReduceScenario,
  raftOnSlowDisks,
  kvOnSlowDisks,
  raftWithOldDisk,
  raftFailover,
  raftSilence,
  identityScenario,
  raftElection,
  remoteFailover,
  raftWithBadFiles,
  distantShards,
  writeOrder,
  linksScenario,
  replicatedSystem,
];

/**
 * Returns the scenario with this name. Throws a `USAGE` error that lists the valid names.
 *
 * @example
 * const { description, bugs } = findScenario('raft');
 * console.log(description, Object.keys(bugs));
 */
export function findScenario(name: string): Scenario {
  const scenario = [...SCENARIOS, ...LABS].find((it) => it.name === name);
  if (scenario === undefined) {
    const known = ['swarm', ...[...SCENARIOS, ...LABS].map(({ name }) => name)].join(', ');
    throw new ConclaveError('USAGE', `there is no scenario '${name}'; there are ${known}`);
  }
  return scenario;
}

/** Replaces the name of a scenario with the scenario itself, as the kernel needs it. */
export function withScenario<Options extends RunOptions>(
  options: Options,
): Options & ResolvedOptions {
  const seed = parseSeed(options.seed);
  const choice = options.scenario ?? 'swarm';
  if (choice === 'swarm') return { ...options, scenario: stream(seed, 'swarm').pick(SCENARIOS) };
  return { ...options, scenario: typeof choice === 'string' ? findScenario(choice) : choice };
}
