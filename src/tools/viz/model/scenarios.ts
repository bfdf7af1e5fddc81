/** The scenarios that the visualizer can run: the built-in ones, and those of a user's code. */

import { ConclaveError } from '../../../runtime/support/errors.js';
import type { SystemDefinition } from '../../../services/system/define.js';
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
import { calmScenario, searchScenario } from '../../system-sim/scenario.js';
import { withControls } from './system-controls.js';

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

/** The names of the two scenarios of a user's system: without faults, and with the search's. */
export const SYSTEM = { calm: 'system', search: 'system/search' } as const;

let system: { readonly name: string; readonly definition: SystemDefinition } | undefined;

/** `name` is the name of the user's file. */
export function loadSystem(name: string, definition: SystemDefinition): void {
  system = { name, definition };
}

export function loadedSystem(): typeof system {
  return system;
}

export function isSystemScenario(name: string | null | undefined): boolean {
  return name === SYSTEM.calm || name === SYSTEM.search;
}

function systemScenario(name: string): Scenario {
  if (system === undefined) {
    const advice = "start 'conclave playground' with its file";
    throw new ConclaveError('INPUT', `this run needs your own system; ${advice}`);
  }
  const scenario = (name === SYSTEM.calm ? calmScenario : searchScenario)(system.definition);
  return { ...withControls(scenario, system.definition), name };
}

/** True for a scenario that runs a user's Raft or system. */
export function isOwnScenario(name: string | null | undefined): boolean {
  return name?.split('/')[0] === OWN_RAFT || isSystemScenario(name);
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
  if (isSystemScenario(name)) return systemScenario(name);
  if (loaded === undefined) {
    throw new ConclaveError(
      'INPUT',
      "this run needs your own Raft; start 'conclave playground' with its file",
    );
  }
  return name === OWN_RAFT ? loaded.freeRun : (testOf(name)?.scenario ?? scenarioNamed(name));
}
