/**
 * A test of the MIT labs as a scenario of the simulator. The test's script causes the faults, and a
 * failed check is a violation, so traces, replay and the visualizer treat it like any other run.
 */
import type { Scenario, ScenarioRun, World } from '../sim/index.js';
import type { Script } from './script.js';
import { SimWorld } from './sim-world.js';

/** The labs' time limit for each test. */
export const LIMIT_MILLIS = 120_000;

export interface TestName {
  /** The course's package, such as `raft`. */
  readonly lab: string;
  /** The part of the lab, with its year if the years differ: `A`, `2025-B`. */
  readonly part: string;
  /** The course's name without the lab's number, which changes from year to year. */
  readonly name: string;
}

export interface LabTest extends TestName {
  readonly scenario: Scenario;
}

export interface BedOptions {
  /** An injected bug that the test should catch. */
  readonly bug: string | undefined;
  /** If false, the Raft invariants are off, and only the lab's own checks run. */
  readonly checksInvariants: boolean;
}

interface StartedTest extends Pick<ScenarioRun, 'histories' | 'shards' | 'data'> {
  readonly script: Script;
  /** Returns the number of commands, client operations or task attempts so far. */
  operations(): number;
}

/** The system under test. */
interface Bed {
  readonly servers: number;
  /** Replaces these defaults of the scenario. */
  readonly scenario?: Partial<Pick<Scenario, 'name' | 'description' | 'drawNodes'>>;
  readonly bugs: Readonly<Record<string, { readonly what: string }>>;
  /** See `Scenario.namesMax`. */
  readonly namesMax?: number;
  start(world: SimWorld, options: BedOptions, scenarioWorld: World): StartedTest;
}

/** Returns the unique name of a test and of its scenario, such as `raft/B/Backup`. */
export function pathOf({ lab, part, name }: TestName): string {
  return `${lab}/${part}/${name}`;
}

export function labTest(test: TestName, bed: Bed): LabTest {
  const scenario: Scenario = {
    name: pathOf(test),
    description: 'A test of the course. Its script causes the faults and checks the result.',
    defaultNodes: bed.servers,
    bugs: Object.fromEntries(Object.entries(bed.bugs).map(([name, { what }]) => [name, what])),
    settings: { invariants: true },
    ...(bed.namesMax && { namesMax: bed.namesMax }),
    isScripted: true,
    start: (world) => start(bed, world),
    ...bed.scenario,
  };
  return { ...test, scenario };
}

function start(bed: Bed, scenarioWorld: World): ScenarioRun {
  const world = new SimWorld(scenarioWorld.sim);
  const options = {
    bug: Object.keys(bed.bugs).find((name) => scenarioWorld.hasBug(name)),
    checksInvariants: scenarioWorld.setting<boolean>('invariants'),
  };
  const { script, operations, ...views } = bed.start(world, options, scenarioWorld);
  const end = world.go(script);
  const livenessMicros = LIMIT_MILLIS * 1000;
  // The timeout is an event, so that a trace or a link can end at it. It runs first in its instant.
  const timeOut = () => world.fail(`the test has not finished after ${LIMIT_MILLIS / 1000} s`);
  world.sim.kernel.at(livenessMicros, timeOut, -(2 ** 31));
  return {
    ...views,
    faults: { actors: [], network: [] },
    livenessMicros,
    isDone: () => end.isSettled,
    counters: () => ({
      'lab.calls': world.traffic.callsInto(),
      'lab.bytes': world.traffic.bytes(),
      'lab.operations': operations(),
    }),
  };
}
