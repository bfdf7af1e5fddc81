/** Turns a user's system into scenarios of the simulator. This code also runs in browsers. */
import { PLAIN_LINK } from '../../runtime/router/link-settings.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { reliableNamesOf } from '../../services/system/messaging/link-kind.js';
import { type ListedRequest, requestsOf } from '../../services/system/requests.js';
import { DELAY_MICROS_MAX } from '../../services/system/stepping/stepper.js';
import type { Scenario, ScenarioRun, World } from '../sim/scenario.js';
import type { StoryStyle } from '../sim/story/story.js';
import { specsOf } from './families.js';
import { AimedFaults, assertFaultsApply, isFaultSource } from './faults.js';
import { isIdle, Recovery } from './recovery.js';
import { SimulatedSystem } from './simulated-system.js';
import { SYSTEM_STORY } from './story.js';
import { assertStubs } from './stubs.js';
import { type RunTools, SystemRun } from './system-run.js';
import { isWorkloadSource, Workload } from './workload.js';

/** The default search runs the seeds from 1 to this number. */
export const SEARCH_SEEDS = 1000;

/** The faults of a seed last for one of these numbers of steps. Short runs give short stories. */
const FAULT_STEPS = [25, 50, 50, 100, 100, 100, 200, 200, 400, 1000];
/** Heartbeats can use up those steps, so some seeds go on until the longest timer has fired. */
const LONG_FAULTS = { everySeeds: 100, longestDelays: 2, stepsMax: 20_000 };
/**
 * Three seeds of each thousand continue after the faults, until nothing is left to do. Seeds 904
 * and 921 enable no fault at all. They come late, because a long run is slow to shrink. Each step
 * copies or stores a whole context, so `workMax` ends a run with a growing one after a few seconds.
 */
export const LONG_RUN = { seeds: [904, 911, 921], stepsMax: 20_000, workMax: 20_000_000 };
/** The shrinker's budget, which takes a few seconds. */
const SHRINK_EVENTS_MAX = 400_000;

export interface SearchScenario extends Scenario {
  /** A recording of the run includes the charts and the messages. */
  readonly recordsMachines: true;
  /** The recording marks these actors and families; see `reliableNamesOf`. */
  readonly reliableNames: ReadonlySet<string>;
  readonly storyStyle: StoryStyle;
  readonly shrinkEventsMax: number;
}

/** A scenario without random faults, for manual ones. Throws `USAGE` if a stub is missing. */
export function calmScenario(system: SystemDefinition): Scenario {
  return scenarioOf(system, ({ sim }) => {
    const simulated = new SimulatedSystem(new SystemRun(sim, system, {}));
    return { simulated, isDone: () => simulated.checks.problemOf('eventually') === undefined };
  });
}

/** The scenario of the search. Throws `USAGE` if a stub is missing, or `faults` cannot apply. */
export function searchScenario(system: SystemDefinition, tools: RunTools = {}): SearchScenario {
  const requests = requestsOf(system);
  return storyScenario(system, (world) => {
    return goalOf(startPhase(world, new SystemRun(world.sim, system, tools), requests));
  });
}

/** A scenario that injects its own faults, and whose failures have stories. */
export function storyScenario(
  system: SystemDefinition,
  start: (world: World) => Goal,
): SearchScenario {
  assertFaultsApply(system);
  return {
    ...scenarioOf(system, start),
    isScripted: true,
    hasVariants: true,
    recordsMachines: true,
    reliableNames: reliableNamesOf(system),
    isSource: (source) => isFaultSource(source) || isWorkloadSource(source),
    storyStyle: SYSTEM_STORY,
    shrinkEventsMax: SHRINK_EVENTS_MAX,
  };
}

/** The runs of both scenarios have the simulated system, whose checks the playground shows. */
export type SystemScenarioRun = ScenarioRun & { readonly simulated: SimulatedSystem };

export type Goal = Pick<SystemScenarioRun, 'isDone' | 'counters' | 'simulated'>;

function scenarioOf(system: SystemDefinition, start: (world: World) => Goal): Scenario {
  assertStubs(system);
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
    start: (world) => {
      const goal = start(world);
      return {
        ...goal,
        faults: { actors: names, network: names, classes: [] },
        livenessMicros: DELAY_MICROS_MAX,
        // A package may keep a pool of random bytes, so that ids differ between two runs.
        stepHash: () => goal.simulated.transitionHash,
      };
    },
  };
}

/** The time for which one module runs in a seed. */
export interface SearchPhase {
  readonly run: SystemRun;
  readonly simulated: SimulatedSystem;
  readonly workload: Workload | undefined;
  readonly faults: AimedFaults;
  readonly recovery: Recovery;
  /** The faults last until the run has taken this many steps. */
  readonly faultSteps: number;
}

/** Starts the actors of `run`. With `earlier`, that is a deploy over the actors of that phase. */
export function startPhase(
  { sim, random }: World,
  run: SystemRun,
  requests: readonly ListedRequest[],
  earlier?: SearchPhase,
): SearchPhase {
  const { system } = run;
  const phase = {
    steps: FAULT_STEPS,
    isLong: Number(sim.kernel.seed) % LONG_FAULTS.everySeeds === 0,
  };
  const workload =
    requests.length > 0 ? new Workload(run, requests, phase, earlier?.workload) : undefined;
  const recovery = earlier?.recovery ?? new Recovery();
  const faultSteps = recovery.steps + (workload?.faultSteps ?? random.pick(FAULT_STEPS));
  recovery.noteExpiries(system);
  earlier?.faults.deploy(system, workload);
  const faults = earlier?.faults ?? new AimedFaults(sim, system, { random, recovery, workload });
  const watchStep = workload?.onStep.bind(workload);
  const simulated = new SimulatedSystem(run, faults, watchStep, earlier?.simulated);
  return { run, simulated, workload, faults, recovery, faultSteps };
}

/** The faults are counted in steps, and end early if nothing is left to do, not even a request. */
export function goalOf(phase: SearchPhase): Goal {
  const { run, simulated, workload, faults, recovery, faultSteps } = phase;
  const { sim } = run;
  const { checks, linearizability } = simulated;
  const seed = Number(sim.kernel.seed);
  const hasLongFaults = seed % LONG_FAULTS.everySeeds === 0;
  const isLongRun = LONG_RUN.seeds.includes(seed % SEARCH_SEEDS);
  const hasFaults = (): boolean => {
    if (recovery.steps < faultSteps) return true;
    if (!hasLongFaults || recovery.steps >= LONG_FAULTS.stepsMax) return false;
    return workload?.isActive || sim.now < LONG_FAULTS.longestDelays * recovery.longestDelay;
  };
  let isStopped = false;
  const recovers = (): boolean => {
    if (!isStopped) {
      workload?.advance(simulated.application);
      if (hasFaults() && !isIdle(sim)) return false;
      isStopped = true;
      recovery.begin(sim.now);
      faults.stop();
      workload?.stop();
    }
    return recovery.hasRecovered(sim, checks);
  };
  let hasRecovered = false;
  const isDone = (): boolean => {
    hasRecovered ||= recovers();
    if (!hasRecovered) return false;
    const mayGoOn = recovery.steps < LONG_RUN.stepsMax && simulated.work < LONG_RUN.workMax;
    if (isLongRun && isIdle(sim)) run.coverage.note('longRun', 'ended');
    else if (isLongRun && mayGoOn) return false;
    else if (isLongRun) run.coverage.note('longRun', 'cut short');
    linearizability?.check();
    return true;
  };
  return { simulated, isDone, counters: () => run.coverage.counters() };
}
