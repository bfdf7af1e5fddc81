/**
 * The scenario of `sim NEW --from OLD`. The old module runs with its requests and faults, but its
 * failures do not count, because the new one may fix them. After the deploy, the run continues as
 * one of the ordinary search.
 */
import type { Prng } from '../../runtime/random/prng.js';
import { usage } from '../../runtime/support/errors.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { requestsOf } from '../../services/system/requests.js';
import type { World } from '../sim/scenario.js';
import { specsOf } from './families.js';
import { allowsFault } from './faults.js';
import { isIdle } from './recovery.js';
import {
  type Goal,
  goalOf,
  type SearchPhase,
  type SearchScenario,
  startPhase,
  storyScenario,
} from './scenario.js';
import { assertStubs } from './stubs.js';
import { type RunTools, SystemRun } from './system-run.js';

/** The old module gets up to one of these numbers of slots. Late in a run, most work is over. */
const SLOTS = [3, 10, 10, 30, 100, 4_000];
/** After its last request, the old module runs for one of these numbers of steps. */
const LAST_STEPS = [0, 1, 2, 3, 5, 10, 30];
/** Without a step, the deploy follows the last request after at most this time. */
const LAST_MICROS_MAX = 50_000;
/** A run ends without a deploy if the actors are still busy with their disks after this. */
const BUSY_STEPS_MAX = 2_000;

/** Throws `USAGE` if a stub is missing. */
export function deployScenario(
  system: SystemDefinition,
  from: SystemDefinition,
  tools: RunTools = {},
): SearchScenario {
  assertStubs(from);
  if (system.linearizable && !from.linearizable) {
    const problem = "only the new module has 'linearizable', so the earlier calls are unknown";
    throw usage(`${problem}; add it to the old module too, or remove it for this search`);
  }
  // One history spans the deploy, and the new model checks it.
  const { linearizable: _, ...rest } = from;
  const old = system.linearizable ? { ...rest, linearizable: system.linearizable } : rest;
  return storyScenario(system, (world) => startDeploySearch(world, { old, system }, tools));
}

function startDeploySearch(
  world: World,
  { old, system }: { old: SystemDefinition; system: SystemDefinition },
  tools: RunTools,
): Goal {
  const { sim } = world;
  const before = new SystemRun(sim, old, tools);
  before.isChecked = false;
  const first = startPhase(world, before, requestsOf(old));
  const isDue = deployTime(first, sim.stream('deploy'));
  const run = before.next(system);
  run.coverage.expect('deploy', 'done');
  let dueAtStep: number | undefined;
  let goal: Goal | undefined;
  const isDone = (): boolean => {
    if (goal !== undefined) return goal.isDone();
    if (dueAtStep === undefined && !isDue()) return false;
    dueAtStep ??= first.recovery.steps;
    first.workload?.stop();
    if (!keepsMessages(first, system)) return first.recovery.steps > dueAtStep + BUSY_STEPS_MAX;
    run.coverage.note('deploy', 'done');
    sim.kernel.choices.require('fault', '', 'the new module is deployed');
    goal = goalOf(startPhase(world, run, requestsOf(system), first));
    return goal.isDone();
  };
  return { simulated: first.simulated, isDone, counters: () => run.coverage.counters() };
}

/**
 * Returns a function to call after each event, which says whether the deploy is due. With requests,
 * the time follows the last one, so that it stays in place while the shrinker removes the others.
 */
function deployTime(phase: SearchPhase, random: Prng): () => boolean {
  const { run, workload, recovery, simulated } = phase;
  const { sim } = run;
  const faultSteps = workload ? phase.faultSteps : random.uniform(0, phase.faultSteps);
  const lastSteps = random.pick(LAST_STEPS);
  const lastMicros = random.bernoulli(2, 3) ? random.uniform(1, LAST_MICROS_MAX) : undefined;
  const slots = random.uniform(1, random.pick(SLOTS));
  let stepsMax = faultSteps;
  let hasRequests = workload !== undefined;
  return () => {
    if (workload !== undefined && workload.slot >= slots) workload.stop();
    workload?.advance(simulated.application);
    if (hasRequests && !workload?.isActive) {
      hasRequests = false;
      stepsMax = Math.min(stepsMax, recovery.steps + lastSteps);
      if (lastMicros !== undefined) sim.after(lastMicros, () => (stepsMax = 0));
    }
    return recovery.steps >= stepsMax || isIdle(sim);
  };
}

/**
 * Whether a crash of all actors now would lose only what the faults may lose anyway. It would lose
 * the mailboxes, and the messages that wait for a write.
 */
function keepsMessages({ run }: SearchPhase, system: SystemDefinition): boolean {
  return [...specsOf(run.system).keys()].every((name) => {
    const mayLose = [run.system, system].some((it) => allowsFault(it, 'crash', [name]));
    return run.sim.actor(name).isSettled || mayLose;
  });
}
