/** Joins a script of lab 3 with a Raft, which is either the built-in one or a user's. */
import type { Simulation, Violation } from '../../sim/index.js';
import type { NodeDescriber } from '../../sim/story/story.js';
import { type BedOptions, type LabTest, labTest } from '../lab-test.js';
import type { SimWorld } from '../sim-world.js';
import type { RaftLab } from './raft-lab.js';
import type { RaftLabPlan, RaftScript } from './raft-plan.js';

/** The result of the labs' `GetState`. */
export interface ServerState {
  readonly term: number;
  readonly isLeader: boolean;
  /** True if the other fields may be outdated: `GetState` waits, or a goroutine is paused. */
  readonly isStale?: boolean;
}

/** Pauses the goroutines of a Raft and of its service. */
export interface Pauses {
  /** Chooses new places for pauses. `source` is the round's name for the shrinker. */
  beginRound(source: string, seed: number): void;
  /** Resumes all goroutines in this instant, and pauses none until the next round. */
  end(): void;
}

/** The running servers of one test. */
export interface RaftBed {
  readonly lab: RaftLab;
  /** Undefined in a run without pauses. */
  readonly pauses?: Pauses | undefined;
  /** Answers immediately, unlike `lab.status`. Returns undefined while the server is down. */
  stateOf(server: number): ServerState | undefined;
}

export interface RaftUnderTest {
  /** The first part of the scenarios' names. */
  readonly prefix: string;
  readonly bugs: Readonly<Record<string, { readonly what: string }>>;
  /** Stories describe the built-in Raft by themselves. */
  readonly describer?: NodeDescriber;
  /** Replaces `describer` in a story, but not in the list of every step. */
  readonly storyDescriber?: NodeDescriber;
  /** The names of the course's tests that apply to this Raft. Default: all. */
  readonly tests?: readonly string[];
  /** The share of the search's default seeds, and of the shrinker's effort. Default 1. */
  readonly searchShare?: number;
  /** True if a reply that has arrived cannot arrive again, as with the course's `Call`. */
  readonly repliesOnce?: boolean;
  start(world: SimWorld, plan: RaftLabPlan, options: BedOptions): RaftBed;
  /** Returns lines to print below the story of a run that has just failed. */
  diagnose?(sim: Simulation, violation: Violation): readonly string[];
}

/** The plan and the script can also run on worker threads. */
export interface RaftTest extends LabTest {
  readonly plan: RaftLabPlan;
  readonly script: RaftScript;
}

export function testOn(raft: RaftUnderTest, test: Omit<RaftTest, 'lab' | 'scenario'>): RaftTest {
  const { part, name, plan, script } = test;
  const start = (world: SimWorld, options: BedOptions) => {
    const { lab } = raft.start(world, { ...plan, needsPersistence: part >= 'C' }, options);
    return { script: script(lab), operations: () => lab.committed };
  };
  const scenario = { name: `${raft.prefix}/${part}/${name}` };
  const bed = { servers: plan.servers, bugs: raft.bugs, scenario, start };
  return { ...labTest({ lab: 'raft', part, name }, bed), plan, script };
}
