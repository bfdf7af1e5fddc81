/**
 * The scenario `drills` (alias `fuzzers`), which fuzzes each component in isolation. A cluster
 * rarely reaches a component's limits, and its retries mask duplicate or late requests.
 */
import type { Scenario, ScenarioRun, World } from '../../scenario.js';
import { Ground, playRound, type Row, SECOND } from '../fuzzer.js';
import { injectedBugs } from '../injected-bugs.js';
import { MAILBOX_FUZZER } from '../raft/fuzzers/mailbox.js';
import { NODE_FUZZER } from '../raft/fuzzers/node.js';
import { FUZZER_BUGS } from './bugs.js';
import { ChartsFuzzer } from './charts.js';
import { ControllerFuzzer } from './controller.js';
import { CopyFuzzer } from './copy.js';
import { GroupFuzzer } from './group.js';
import { JobFuzzer } from './job.js';
import { LoadFuzzer } from './load.js';
import { MoveFuzzer } from './move.js';
import { PipelineFuzzer } from './pipeline.js';
import { RecordsFuzzer } from './records.js';
import { SessionsFuzzer } from './sessions.js';
import { SingleFuzzer } from './single.js';
import { SlicesFuzzer } from './slices.js';
import { SnapshotsFuzzer } from './snapshots.js';
import { TablesFuzzer } from './tables.js';
import { WorkerFuzzer } from './worker.js';

const FUZZERS: readonly Row[] = [
  ['charts', 'S55', 25, ChartsFuzzer],
  NODE_FUZZER,
  MAILBOX_FUZZER,
  ['records', 'S53', 16, RecordsFuzzer],
  ['snapshots', 'S53', 80, SnapshotsFuzzer],
  ['pipeline', 'S28', 30, PipelineFuzzer],
  ['job', 'S48', 150, JobFuzzer],
  ['worker', 'S49', 120, WorkerFuzzer],
  ['tables', 'S70', 80, TablesFuzzer],
  ['sessions', 'S15', 120, SessionsFuzzer],
  ['slices', 'S71', 60, SlicesFuzzer],
  ['single', 'S71', 5, SingleFuzzer],
  ['controller', 'S50', 50, ControllerFuzzer],
  ['group', 'S72', 120, GroupFuzzer],
  ['copy', 'S22', 100, CopyFuzzer],
  ['move', 'S73', 120, MoveFuzzer],
  ['load', 'S73', 40, LoadFuzzer],
];

/** Each drill has a round, with a new part, in so much of a run's time. */
const ROUND_MICROS = 2 * SECOND;

export const fuzzersScenario: Scenario = {
  name: 'drills',
  description: 'Component fuzzers: each component in isolation, checked against a simple model.',
  defaultNodes: 1,
  ...injectedBugs(FUZZER_BUGS),
  start: (world) => start(world, FUZZERS),
};

/** A scenario such as `drills/group` runs one fuzzer, with its rounds from `drills`. */
export const SINGLE_FUZZERS: readonly Scenario[] = FUZZERS.map((row) => {
  return { ...fuzzersScenario, name: `drills/${row[0]}`, start: (world) => start(world, [row]) };
});

function start(world: World, rows: readonly Row[]): ScenarioRun {
  const { sim, durationMicros } = world;
  const wrong = Object.entries(FUZZER_BUGS).find(([name]) => world.hasBug(name))?.[1].part;
  for (const row of rows) {
    const ground = new Ground(sim.stream(`drills.${row[0]}`), wrong);
    const round = (): void => {
      playRound(sim, ground, row);
      if (sim.now + ROUND_MICROS < durationMicros) sim.after(ROUND_MICROS, round);
    };
    sim.after(0, round);
  }
  const faults = { actors: [], servers: [], network: [], classes: [] };
  return { faults, livenessMicros: 0, isDone: () => true };
}
