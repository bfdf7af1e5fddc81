/** Loads the workflow of `conclave sim MODULE`, and runs its seeds on worker threads. */

import { pathToFileURL } from 'node:url';
import { loadModule } from '../../runtime/loader/load.js';
import { flushOutput, redirectOutput } from '../../runtime/loader/thread-output.js';
import { isNear } from '../../runtime/support/misspelt.js';
import type { UserModule } from '../../runtime/support/user-module.js';
import type { Machines } from '../../services/durable/options.js';
import { isMachine } from '../../services/durable/xstate/internals.js';
import { durableScenario, WORKFLOW_FIELDS } from '../durable-sim/scenario.js';
import type { Workflow } from '../durable-sim/workflow.js';
import type { Scenario } from '../sim/index.js';
import runSeed, { type SeedOutcome, type SeedTask } from './sim-worker.js';

redirectOutput();

/** The entry point for `inspectModule`. Rejects if the module does not describe a workflow. */
export async function inspect(url: string): Promise<void> {
  await loadScenario(url);
}

async function loadScenario(url: string): Promise<Scenario> {
  return durableScenario(workflowOf(await loadModule(url)));
}

/** The workflow is the default export, or its fields are the named exports. */
function workflowOf(module: UserModule): Workflow | (() => Workflow) {
  const whole = module.whole((it) => typeof it === 'function' || isMachine(it) || 'machines' in it);
  if (typeof whole === 'function') return whole as () => Workflow;
  refuseMisspeltExports(module);
  const fields = Object.keys(WORKFLOW_FIELDS).map((name) => [name, module.named(name)]);
  const exported = module.entries().filter(([name, it]) => name !== 'default' && isMachine(it));
  if (isMachine(whole) && exported.length === 0) exported.push([whole.id, whole]);
  const machines = module.named('machines') ?? Object.fromEntries(exported);
  if (Object.keys(machines).length === 0) throw new Error('it exports no XState machine');
  return { ...Object.fromEntries(fields), machines: machines as Machines };
}

/** A misspelt check would never run, and every seed would pass. */
function refuseMisspeltExports(module: UserModule): void {
  for (const field of ['stubs', 'workload', 'invariant', 'finalCheck']) {
    if (module.named(field) !== undefined) continue;
    const [name] = module.entries().find(([it]) => it !== field && isNear(it, field)) ?? [];
    if (name !== undefined) throw new Error(`it exports '${name}'; did you mean '${field}'?`);
  }
}

/** The worker's entry point. The task's `scenario` is the path of the module. */
export default async function runModuleSeed(task: SeedTask): Promise<SeedOutcome> {
  const name = task.scenario;
  try {
    const scenario = { ...(await loadScenario(pathToFileURL(name).href)), name };
    return runSeed({ ...task, nodes: task.nodes ?? scenario.defaultNodes }, undefined, scenario);
  } finally {
    await flushOutput();
  }
}
