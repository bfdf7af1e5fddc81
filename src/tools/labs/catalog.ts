/**
 * All simulated lab tests. The simulator's own registry does not list them, so that programs that
 * import Conclave do not load them.
 */
import { findScenario, type Scenario } from '../sim-api/index.js';
import { KVRAFT } from './kv/kvraft.js';
import { KVSRV } from './kv/kvsrv.js';
import { RSM } from './kv/rsm-labs.js';
import type { LabTest } from './lab-test.js';
import { MAPREDUCE } from './mapreduce.js';
import { PART_A } from './raft/part-a.js';
import { PART_B } from './raft/part-b.js';
import { PART_C } from './raft/part-c.js';
import { PART_D } from './raft/part-d.js';
import { type RaftTest, type RaftUnderTest, testOn } from './raft/raft-test.js';
import { BUILT_IN_RAFT } from './raft/sim-bed.js';
import { searchesOf } from './search/search-test.js';
import { CONTROLLER } from './shards/controller-labs.js';
import { SHARDKV_2024 } from './shards/shardkv-2024.js';
import { SHARDKV_2025 } from './shards/shardkv-2025.js';

export const RAFT_TESTS: readonly RaftTest[] = [...PART_A, ...PART_B, ...PART_C, ...PART_D];

export const SIMULATED_TESTS: readonly LabTest[] = [
  ...MAPREDUCE,
  ...RAFT_TESTS,
  ...KVSRV,
  ...RSM,
  ...KVRAFT,
  ...CONTROLLER,
  ...SHARDKV_2024,
  ...SHARDKV_2025,
];

/** The searches for bugs in the built-in Raft. They are not tests of the course. */
export const SEARCHES: readonly LabTest[] = searchesOf(BUILT_IN_RAFT);

/** Returns the tests of lab 3 on this Raft, followed by the search of each part. */
export function raftTestsOn(raft: RaftUnderTest): readonly LabTest[] {
  const tests = RAFT_TESTS.filter(({ name }) => raft.tests?.includes(name) ?? true);
  const searches = searchesOf(raft).filter(({ part }) => tests.some((it) => it.part === part));
  return [...tests.map((test) => testOn(raft, test)), ...searches];
}

export function findLabTest(scenario: string | null | undefined): LabTest | undefined {
  return [...SIMULATED_TESTS, ...SEARCHES].find((test) => test.scenario.name === scenario);
}

/** Like `findScenario`, but also finds the lab tests. */
export function scenarioNamed(name: string): Scenario {
  return findLabTest(name)?.scenario ?? findScenario(name);
}
