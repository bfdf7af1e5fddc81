/**
 * Makes the scenario of a module without a system: a state machine, a durable workflow or a
 * `Scenario`. A system's search does not load this file, nor the simulators that it imports.
 */
import { fileURLToPath } from 'node:url';
import { isMainThread } from 'node:worker_threads';
import { codeOf, messageOf } from '../../runtime/support/errors.js';
import { checkOptions, isNear, type NamesOf } from '../../runtime/support/misspelt.js';
import type { UserModule } from '../../runtime/support/user-module.js';
import { isMachine } from '../../runtime/xstate/internals.js';
import type { Machines } from '../../services/durable/options.js';
import { stateMachineOf } from '../../services/replicated/plain-machine.js';
import { durableScenario, WORKFLOW_FIELDS } from '../durable-sim/scenario.js';
import type { Workflow } from '../durable-sim/workflow.js';
import { type MachineModule, replicatedScenario } from '../replicated-sim/scenario.js';
import type { Scenario } from '../sim/index.js';
import { escapeMessage } from './control-characters.js';

const MACHINE_EXPORTS = ['operations', 'questions', 'invariant'];

const SCENARIO_FIELDS: NamesOf<Scenario> = {
  name: 0,
  description: 0,
  defaultNodes: 0,
  drawNodes: 0,
  bugs: 0,
  caughtBy: 0,
  rareStates: 0,
  settings: 0,
  network: 0,
  namesMax: 0,
  needsWholeSources: 0,
  hasSmallLimits: 0,
  isScripted: 0,
  hasVariants: 0,
  watchdogs: 0,
  isSource: 0,
  start: 0,
};

export async function scenarioOfModule(module: UserModule, url: string): Promise<Scenario> {
  if (!isStateMachine(module)) return workflowOrScenario(module);
  refuseMisspeltExports(module, MACHINE_EXPORTS);
  const file = fileURLToPath(url);
  const copy = await copierOf(file, module);
  return replicatedScenario(() => {
    const fresh = copy();
    const exports = Object.fromEntries(MACHINE_EXPORTS.map((name) => [name, fresh.named(name)]));
    return { ...exports, create: stateMachineOf(fresh, file) } as MachineModule;
  });
}

/** Says how little a pass means, if the module has machines, but no checks. */
export function scopeOf(module: UserModule): string | undefined {
  const given = isStateMachine(module) ? undefined : workflowOf(module);
  const workflow = typeof given === 'function' ? given() : given;
  if (workflow === undefined || workflow.invariant || workflow.finalCheck) return undefined;
  const names = Object.keys(workflow.machines).map((name) => `'${name}'`);
  const events = workflow.workload ? "the calls of 'workload'" : 'random events without data';
  return (
    `Checked only that no step throws: ${names.join(', ')} ran as a durable workflow, with ` +
    `${events}. To check more, export 'invariant' or 'finalCheck'. To search actors instead, ` +
    "add 'export default defineSystem({ actors, invariant })'."
  );
}

/** A module that exports machines is a durable workflow, even if it also exports a `Scenario`. */
function workflowOrScenario(module: UserModule): Scenario {
  const workflow = workflowOf(module);
  const scenario = scenarioOf(module);
  if (workflow !== undefined) {
    const remedy = 'to run its Scenario, export only that';
    if (scenario) warn(`the module's machines run as a durable workflow; ${remedy}`);
    return durableScenario(workflow);
  }
  if (scenario !== undefined) return checkedScenario(scenario);
  throw new Error(
    "it exports no system; add 'export default defineSystem({ actors })'. It also exports no " +
      'XState machine, Scenario, or state machine with apply(), snapshot() and restore()',
  );
}

/** The default export comes first. */
function scenarioOf(module: UserModule): Partial<Scenario> | undefined {
  const fits = (it: unknown): boolean => typeof Object(it).start === 'function' && !isMachine(it);
  const exports = [module.whole(fits), ...module.entries().map(([, value]) => value)];
  return exports.find((it) => typeof it === 'object' && fits(it)) as Partial<Scenario> | undefined;
}

function checkedScenario(given: Partial<Scenario>): Scenario {
  checkOptions('the Scenario', given, SCENARIO_FIELDS);
  const start = (given as Scenario).start.bind(given);
  return { name: '', description: '', defaultNodes: 1, bugs: {}, ...given, start };
}

/** Warns only in the process that inspects the module, and not again on each thread. */
function warn(message: string): void {
  if (isMainThread) process.stderr.write(`warning: ${escapeMessage(message)}\n`);
}

function isStateMachine(module: UserModule): boolean {
  const canApply = (it: unknown): boolean => typeof Object(it).apply === 'function';
  const whole = module.whole(canApply);
  if (typeof whole === 'function') return canApply(whole());
  return whole !== undefined && 'restore' in Object(whole);
}

/** In production each replica has its own thread, and thus its own module variables. */
async function copierOf(path: string, loaded: UserModule): Promise<() => UserModule> {
  const { freshCopiesOf } = await import('../../runtime/loader/fresh-copies.js');
  const copy = freshCopiesOf(path);
  try {
    copy();
    return copy;
  } catch (error) {
    if (!(error instanceof SyntaxError) && codeOf(error) !== 'ERR_REQUIRE_ASYNC_MODULE')
      throw error;
    warn(`the replicas share the module variables of ${path}: ${messageOf(error)}`);
    return () => loaded;
  }
}

/** The workflow is the default export, or its fields are the named exports. */
function workflowOf(module: UserModule): Workflow | (() => Workflow) | undefined {
  const whole = module.whole((it) => typeof it === 'function' || isMachine(it) || 'machines' in it);
  if (typeof whole === 'function') return whole as () => Workflow;
  refuseMisspeltExports(module, ['stubs', 'workload', 'invariant', 'finalCheck']);
  const fields = Object.keys(WORKFLOW_FIELDS).map((name) => [name, module.named(name)]);
  const exported = module.entries().filter(([name, it]) => name !== 'default' && isMachine(it));
  if (isMachine(whole) && exported.length === 0) exported.push([whole.id, whole]);
  const machines = module.named('machines') ?? Object.fromEntries(exported);
  if (Object.keys(machines).length === 0) return undefined;
  return { ...Object.fromEntries(fields), machines: machines as Machines };
}

/** A misspelt check would never run, and every seed would pass. */
function refuseMisspeltExports(module: UserModule, fields: readonly string[]): void {
  for (const field of fields) {
    if (module.named(field) !== undefined) continue;
    const [name] = module.entries().find(([it]) => it !== field && isNear(it, field)) ?? [];
    if (name !== undefined) throw new Error(`it exports '${name}'; did you mean '${field}'?`);
  }
}
