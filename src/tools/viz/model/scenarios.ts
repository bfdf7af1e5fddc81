/** The scenarios that the visualizer can run: the built-in ones, and those of a user's Raft. */
import { ConclaveError } from '../../../runtime/support/errors.js';
import {
  findLabTest,
  raftTestsOn,
  SEARCHES,
  SIMULATED_TESTS,
  scenarioNamed,
} from '../../labs/catalog.js';
import type { LabTest } from '../../labs/lab-test.js';
import { freeRunOf } from '../../labs/own/free-run.js';
import { OWN_RAFT } from '../../labs/own/own-bed.js';
import { isGoCode, type UserCode, userRaft } from '../../labs/user-raft.js';
import type { Scenario } from '../../sim/index.js';

interface LoadedRaft {
  /** The name of the user's file. */
  readonly name: string;
  readonly isGo: boolean;
  readonly freeRun: Scenario;
  readonly tests: readonly LabTest[];
}

/** A page has at most one Raft of a user, and reloads to get another. */
let loaded: LoadedRaft | undefined;

export function loadOwnRaft(name: string, code: UserCode): void {
  const raft = userRaft(code);
  loaded = { name, isGo: isGoCode(code), freeRun: freeRunOf(raft), tests: raftTestsOn(raft) };
}

export function loadedRaft(): LoadedRaft | undefined {
  return loaded;
}

export function isOwnScenario(name: string | null | undefined): boolean {
  return name?.split('/')[0] === OWN_RAFT;
}

/** Returns the tests that the dialog for a new run lists. */
export function offeredTests(): readonly LabTest[] {
  return loaded?.tests ?? [...SIMULATED_TESTS, ...SEARCHES];
}

export function testOf(scenario: string): LabTest | undefined {
  return loaded?.tests.find((it) => it.scenario.name === scenario) ?? findLabTest(scenario);
}

/** Throws a `ConclaveError` for an unknown name. */
export function scenarioOf(name: string): Scenario {
  if (!isOwnScenario(name)) return scenarioNamed(name);
  if (loaded === undefined) {
    throw new ConclaveError(
      'INPUT',
      "this run needs your own Raft; start 'conclave playground' with its file",
    );
  }
  return name === OWN_RAFT ? loaded.freeRun : (testOf(name)?.scenario ?? scenarioNamed(name));
}
