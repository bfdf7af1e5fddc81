/** Turns a user's system into scenarios of the simulator. This code also runs in browsers. */
import type { Micros } from '../../../actors/ports.js';
import { PLAIN_LINK } from '../../runtime/router/link-settings.js';
import { separateAssignments } from '../../services/system/assignments.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { DELAY_MICROS_MAX } from '../../services/system/stepper.js';
import type { Scenario, ScenarioRun, World } from '../sim/scenario.js';
import type { StoryStyle } from '../sim/story/story.js';
import { specsOf } from './families.js';
import { AimedFaults, isFaultSource } from './faults.js';
import { type RunParts, SimulatedSystem } from './simulated-system.js';
import { SYSTEM_STORY } from './story.js';
import { assertStubs } from './stubs.js';

/** The default search runs the seeds from 1 to this number. */
export const SEARCH_SEEDS = 1000;

/** The faults of a seed last for one of these numbers of steps. Short runs give short stories. */
const FAULT_STEPS = [25, 50, 50, 100, 100, 100, 200, 200, 400, 1000];
/** Heartbeats can use up those steps, so some seeds go on until the longest timer has fired. */
const LONG_RUN = { everySeeds: 100, longestDelays: 2, stepsMax: 20_000 };
/** A run continues for this many steps after the faults, so that their late effects can show. */
const SETTLING_STEPS = 50;
/** `eventually` fails once the recovery has exceeded all three of these limits. */
const RECOVERY = { steps: 3_000, micros: 30_000_000, longestDelays: 10 };
/** It also fails after this many steps, however little time they took. */
const RECOVERY_STEPS_MAX = 100_000;
/** The shrinker's budget, which takes a few seconds. */
const SHRINK_EVENTS_MAX = 400_000;

export interface SearchScenario extends Scenario {
  /** A recording of the run includes the charts and the messages. */
  readonly isUserSystem: true;
  readonly storyStyle: StoryStyle;
  readonly shrinkEventsMax: number;
}

/** A scenario without random faults, for manual ones. Throws `USAGE` if a stub is missing. */
export function calmScenario(system: SystemDefinition): Scenario {
  return scenarioOf(system, ({ sim }) => {
    const run = new SimulatedSystem(sim, system, {});
    return { isDone: () => run.check('eventually') === undefined };
  });
}

/** The scenario of the search. Throws `USAGE` if a stub is missing. */
export function searchScenario(
  system: SystemDefinition,
  locate?: RunParts['locate'],
): SearchScenario {
  const scenario = scenarioOf(system, (world) => startSearch(world, system, locate));
  return {
    ...scenario,
    isScripted: true,
    hasVariants: true,
    isUserSystem: true,
    isSource: isFaultSource,
    storyStyle: SYSTEM_STORY,
    shrinkEventsMax: SHRINK_EVENTS_MAX,
  };
}

type Goal = Pick<ScenarioRun, 'isDone' | 'counters'>;

function scenarioOf(system: SystemDefinition, start: (world: World) => Goal): Scenario {
  assertStubs(system);
  for (const { machine } of specsOf(system).values()) separateAssignments(machine);
  const names = [...specsOf(system).keys()];
  return {
    name: 'system',
    description: `The actors ${names.join(', ')}.`,
    defaultNodes: names.length,
    bugs: {},
    // Messages on different links overtake each other even without a fault.
    network: {
      hopMicros: 1000,
      link: { ...PLAIN_LINK, delay: { kind: 'uniform', minMicros: 0, maxMicros: 2000 } },
    },
    watchdogs: { simMicros: Infinity },
    start: (world) => ({
      ...start(world),
      faults: { actors: names, network: names, classes: [] },
      livenessMicros: DELAY_MICROS_MAX,
    }),
  };
}

/** The phases are counted in steps, and end early if no message, timer or invoke is left. */
function startSearch(
  { sim, random }: World,
  system: SystemDefinition,
  locate: RunParts['locate'],
): Goal {
  const faultSteps = random.pick(FAULT_STEPS);
  const faults = new AimedFaults(sim, system, random);
  const run = new SimulatedSystem(sim, system, { faults, locate });
  const isIdle = (): boolean => (sim.kernel.nextAt() ?? Infinity) >= DELAY_MICROS_MAX;
  const longestDelay = (): Micros => Math.max(0, ...faults.delays.values());
  const isLong = Number(sim.kernel.seed) % LONG_RUN.everySeeds === 0;
  const hasFaults = (): boolean => {
    if (faults.steps < faultSteps) return true;
    if (!isLong || faults.steps >= LONG_RUN.stepsMax) return false;
    return sim.now < LONG_RUN.longestDelays * longestDelay();
  };
  let stopped: { readonly at: Micros; readonly steps: number } | undefined;
  const isOverdue = (steps: number, micros: Micros): boolean => {
    if (steps < RECOVERY.steps) return false;
    const timers = RECOVERY.longestDelays * longestDelay();
    return steps >= RECOVERY_STEPS_MAX || micros >= Math.max(RECOVERY.micros, timers);
  };
  const isDone = (): boolean => {
    if (stopped === undefined) {
      if (hasFaults() && !isIdle()) return false;
      stopped = { at: sim.now, steps: faults.steps };
      faults.stop();
    }
    const steps = faults.steps - stopped.steps;
    if (steps < SETTLING_STEPS && !isIdle()) return false;
    const problem = run.check('eventually');
    if (problem === undefined) return true;
    if (isIdle()) run.violate('eventually', `${problem}, and no message, timer or invoke is left`);
    else if (isOverdue(steps, sim.now - stopped.at)) {
      run.violate('eventually', `${problem}, even ${steps} steps after the faults stopped`);
    }
    return false;
  };
  return { isDone, counters: () => run.reachedStates() };
}
