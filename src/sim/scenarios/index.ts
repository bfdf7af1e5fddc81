/** The scenarios by name. `swarm` draws one of them by the seed: append, so that seeds stay. */
import { ConclaveError } from '../../errors.js';
import type { Scenario } from '../scenario.js';
import { drillsScenario, SINGLE_DRILLS } from './drills/drills.js';
import { exactlyOnce } from './exactly-once.js';
import { kvScenario } from './kv/kv.js';
import { kvLab } from './kv/lab.js';
import { mapReduceScenario, replicatedMapReduceScenario } from './mapreduce.js';
import { pipelineScenario } from './pipeline.js';
import { raftLab } from './raft/lab.js';
import { raftScenario } from './raft/raft.js';
import { redisScenario } from './redis/redis.js';
import { serversScenario } from './servers.js';
import { shardsLab } from './shards/lab.js';
import { shardsScenario } from './shards/shards.js';
import { kvOnSlowDisks, raftOnSlowDisks } from './slow-disks.js';

export const SCENARIOS: readonly Scenario[] = [
  exactlyOnce,
  mapReduceScenario,
  pipelineScenario,
  raftScenario,
  kvScenario,
  redisScenario,
  shardsScenario,
  serversScenario,
  drillsScenario,
];

/** Scenarios that no seed of a swarm draws: to play with, and a variant of one that it draws. */
export const LABS: readonly Scenario[] = [
  raftLab,
  kvLab,
  shardsLab,
  replicatedMapReduceScenario,
  raftOnSlowDisks,
  kvOnSlowDisks,
];

/** Other names. */
const ALIASES: ReadonlyMap<string, string> = new Map([['kv-chaos', 'kv']]);

/** Throws a `ConclaveError` USAGE that names what there is. */
export function findScenario(name: string): Scenario {
  const meant = ALIASES.get(name) ?? name;
  const scenario = [...SCENARIOS, ...LABS, ...SINGLE_DRILLS].find((it) => it.name === meant);
  if (scenario === undefined) {
    const known = ['swarm', ...[...SCENARIOS, ...LABS].map(({ name }) => name)].join(', ');
    throw new ConclaveError('USAGE', `there is no scenario '${name}'; there are ${known}`);
  }
  return scenario;
}
