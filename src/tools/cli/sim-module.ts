/** Loads the module of `conclave sim MODULE`, and runs its seeds on worker threads. */

import { relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { wrapGlobals } from '../../runtime/globals/sources.js';
import { firstUserFrame } from '../../runtime/loader/frames.js';
import { loadModule } from '../../runtime/loader/load.js';
import { flushOutput, redirectOutput } from '../../runtime/loader/thread-output.js';
import { nextTurn } from '../../runtime/support/timers.js';
import { requireSystem, systemOf } from '../../services/system/load.js';
import type { Scenario } from '../sim/index.js';
import { defaultNodesOf } from '../sim/prepared-run.js';
import type { Exploration } from '../system-sim/exhaustive/exploration.js';
import { parsePath } from '../system-sim/exhaustive/path.js';
import { searchScenario } from '../system-sim/scenario.js';
import { ActivityBoard } from './loop-watchdog.js';
import { type ExploreTask, runSeed, type SeedOutcome, type SeedTask } from './run-seed.js';
import { loadSystem } from './sim-load.js';
import { installSandbox } from './sim-sandbox.js';
import { type SystemSearch, searchOf } from './sim-system.js';

redirectOutput();
wrapGlobals();
installSandbox(onForbiddenIo);

/** The exhaustive search reports its progress at most this often, apart from each new bound. */
const PROGRESS_MS = 100;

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
  // A state machine runs a few operations here. A refusal of their I/O explains any failure.
  await loadScenario(url).finally(throwLateProblem);
  const module = await loadModule(url);
  const system = systemOf(module);
  if (system !== undefined) return { search: searchOf(system) };
  return { scope: (await import('./sim-module-kinds.js')).scopeOf(module) };
}

async function loadScenario(url: string, path?: string): Promise<Scenario> {
  const module = await loadModule(url);
  const system = systemOf(module);
  if (system !== undefined && path !== undefined) {
    const { pathScenario } = await import('../system-sim/exhaustive/replay.js');
    return pathScenario(system, parsePath(path) ?? [], { locate, watched, onRejection });
  }
  if (system !== undefined) return searchScenario(system, { locate, watched, onRejection });
  return (await import('./sim-module-kinds.js')).scenarioOfModule(module, url);
}

async function loadDeploy(url: string, from: string): Promise<Scenario> {
  const { deployScenario } = await import('../system-sim/deploy-scenario.js');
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
  const { explore } = await import('../system-sim/exhaustive/explore.js');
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
