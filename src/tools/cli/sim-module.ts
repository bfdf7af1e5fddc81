/** Loads the module of `conclave sim MODULE`, and runs its seeds on worker threads. */

import { relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { isMainThread } from 'node:worker_threads';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { firstUserFrame } from '../../runtime/loader/diagnosis.js';
import { loadModule } from '../../runtime/loader/load.js';
import { flushOutput, redirectOutput } from '../../runtime/loader/thread-output.js';
import { checkOptions, isNear, type NamesOf } from '../../runtime/support/misspelt.js';
import { nextTurn } from '../../runtime/support/timers.js';
import type { UserModule } from '../../runtime/support/user-module.js';
import { isMachine } from '../../runtime/xstate/internals.js';
import type { Machines } from '../../services/durable/options.js';
import { wrapGlobals } from '../../services/replicated/entry-globals.js';
import { stateMachineOf } from '../../services/replicated/plain-machine.js';
import { requireSystem, systemOf } from '../../services/system/load.js';
import { durableScenario, WORKFLOW_FIELDS } from '../durable-sim/scenario.js';
import type { Workflow } from '../durable-sim/workflow.js';
import { type MachineModule, replicatedScenario } from '../replicated-sim/scenario.js';
import type { Scenario } from '../sim/index.js';
import { defaultNodesOf } from '../sim/prepared-run.js';
import { deployScenario } from '../system-sim/deploy-scenario.js';
import type { Exploration } from '../system-sim/exhaustive/exploration.js';
import { explore } from '../system-sim/exhaustive/explore.js';
import { parsePath } from '../system-sim/exhaustive/path.js';
import { pathScenario } from '../system-sim/exhaustive/replay.js';
import { searchScenario } from '../system-sim/scenario.js';
import { escapeMessage } from './control-characters.js';
import { ActivityBoard } from './loop-watchdog.js';
import { type ExploreTask, runSeed, type SeedOutcome, type SeedTask } from './run-seed.js';
import { loadSystem } from './sim-load.js';
import { installSandbox } from './sim-sandbox.js';
import { type SystemSearch, searchOf } from './sim-system.js';

redirectOutput();
if (!isMainThread) installSandbox(onForbiddenIo);

/** The exhaustive search reports its progress at most this often, apart from each new bound. */
const PROGRESS_MS = 100;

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

const scenarios = new Map<string, Promise<Scenario>>();
/** The first problem on this thread that its run may not have seen, such as a rejection. */
let lateProblem: string | undefined;
/** The board of the seed that this thread is running. */
let board: ActivityBoard | undefined;

export interface Inspection {
  /** Present if the module has a system. */
  readonly search?: SystemSearch;
  /** Says how little a pass means, if the module has machines, but no checks. */
  readonly scope?: string | undefined;
}

/** The entry point for `inspectModule`. Rejects if the module cannot be simulated. */
export async function inspect(url: string): Promise<Inspection> {
  await loadScenario(url);
  const module = await loadModule(url);
  const system = systemOf(module);
  if (system !== undefined) return { search: searchOf(system) };
  return isStateMachine(module) ? {} : { scope: scopeOf(workflowOf(module)) };
}

function scopeOf(given: ReturnType<typeof workflowOf>): string | undefined {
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

async function loadScenario(url: string, path?: string): Promise<Scenario> {
  // Only a state machine needs the wrappers, but its packages may keep the functions as they load.
  const unwrap = wrapGlobals();
  const module = await loadModule(url).finally(unwrap);
  const system = systemOf(module);
  if (system !== undefined && path !== undefined) {
    return pathScenario(system, parsePath(path) ?? [], { locate, watched, onRejection });
  }
  if (system !== undefined) return searchScenario(system, { locate, watched, onRejection });
  if (!isStateMachine(module)) return workflowOrScenario(module);
  wrapGlobals();
  refuseMisspeltExports(module, MACHINE_EXPORTS);
  const file = fileURLToPath(url);
  const copy = await copierOf(file, module);
  return replicatedScenario(() => {
    const fresh = copy();
    const exports = Object.fromEntries(MACHINE_EXPORTS.map((name) => [name, fresh.named(name)]));
    return { ...exports, create: stateMachineOf(fresh, file) } as MachineModule;
  });
}

async function loadDeploy(url: string, from: string): Promise<Scenario> {
  const old = await loadSystem(pathToFileURL(from).href);
  const system = requireSystem(await loadModule(url));
  return deployScenario(system, requireSystem(old.module), { locate, watched, onRejection });
}

function watched<T>(activity: string, work: () => T): T {
  return board === undefined ? work() : board.during(activity, work);
}

function locate(stack: string): string | undefined {
  const frame = firstUserFrame(stack);
  return frame && `${relative('.', frame.path)}:${frame.line}`;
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
    if (!(error instanceof SyntaxError)) throw error;
    warn(`the replicas share the module variables of ${path}: ${error.message}`);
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

function onRejection(problem: string): void {
  lateProblem ??= `${problem}; catch the error in the action`;
}

function onForbiddenIo({ message, stack = '' }: Error): void {
  const place = locate(stack);
  lateProblem ??= place === undefined ? message : `${message} (${place})`;
}

/** A run is synchronous, so the promises of its actions settle only afterwards. */
async function throwLateProblem(): Promise<void> {
  await nextTurn();
  if (lateProblem !== undefined) throw new Error(lateProblem);
}

/** The worker's entry point. The task's `scenario` is the path of the module. */
export default function runTask(
  task: SeedTask & { readonly explore?: ExploreTask },
): Promise<SeedOutcome | Exploration> {
  return task.explore === undefined ? runModuleSeed(task) : exploreModule(task, task.explore);
}

async function exploreModule(
  { scenario, activity }: SeedTask,
  { progress, ...options }: ExploreTask,
): Promise<Exploration> {
  const { module, reads } = await loadSystem(pathToFileURL(scenario).href);
  board = activity && new ActivityBoard(activity);
  let last: { readonly atMs: number; readonly bound: number | undefined } | undefined;
  const onProgress = (result: Exploration): void => {
    const atMs = performance.now();
    if (last !== undefined && last.bound === result.bound && atMs - last.atMs < PROGRESS_MS) return;
    last = { atMs, bound: result.bound };
    progress.postMessage(result);
  };
  try {
    const tools = { reads, locate, watched, onRejection, onProgress };
    const result = explore(requireSystem(module), { ...options, ...tools });
    if (result.path === undefined) await throwLateProblem();
    return result;
  } finally {
    await flushOutput();
  }
}

async function runModuleSeed({ activity, from, ...task }: SeedTask): Promise<SeedOutcome> {
  const name = task.scenario;
  try {
    const loading = getOrAdd(scenarios, `${task.path} ${name}`, async () => {
      const url = pathToFileURL(name).href;
      // Only a system has an activity. Other kinds of modules have clocks of their own.
      if (activity !== undefined) await loadSystem(url);
      return from === undefined ? loadScenario(url, task.path) : loadDeploy(url, from);
    });
    const scenario = { ...(await loading), name };
    const nodes = task.nodes ?? defaultNodesOf(scenario, task.seed);
    board = activity && new ActivityBoard(activity);
    const outcome = runSeed({ ...task, nodes }, scenario);
    if (outcome.result.failure === undefined) await throwLateProblem();
    return outcome;
  } finally {
    await flushOutput();
  }
}
