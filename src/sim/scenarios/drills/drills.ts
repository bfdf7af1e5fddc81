/**
 * The scenario `drills` (alias `fuzzers`), which fuzzes each component in isolation. A cluster
 * rarely reaches a component's limits, and its retries mask duplicate or late requests.
 */
import type { Scenario, ScenarioRun, World } from '../../scenario.js';
import { zooOf } from '../zoo.js';
import { ChartsDrill } from './charts.js';
import { ClientDrill } from './client.js';
import { ControllerDrill } from './controller.js';
import { CopyDrill } from './copy.js';
import { Ground, playRound, type Row, SECOND } from './drill.js';
import { GroupDrill } from './group.js';
import { JobDrill } from './job.js';
import { MAILBOX_DRILL } from './mailbox.js';
import { MoveDrill } from './move.js';
import { MoverDrill } from './mover.js';
import { NODE_DRILL } from './node.js';
import { PipelineDrill } from './pipeline.js';
import { RecordsDrill } from './records.js';
import { SessionsDrill } from './sessions.js';
import { ShardedClientDrill } from './sharded-client.js';
import { SingleDrill } from './single.js';
import { SlicesDrill } from './slices.js';
import { SnapshotsDrill } from './snapshots.js';
import { TablesDrill } from './tables.js';
import { TrafficDrill } from './traffic.js';
import { WorkerDrill } from './worker.js';
import { DRILLS_ZOO } from './zoo.js';

const DRILLS: readonly Row[] = [
  ['charts', 'S55', 25, ChartsDrill],
  NODE_DRILL,
  MAILBOX_DRILL,
  ['records', 'S53', 16, RecordsDrill],
  ['snapshots', 'S53', 80, SnapshotsDrill],
  ['pipeline', 'S28', 30, PipelineDrill],
  ['job', 'S48', 150, JobDrill],
  ['worker', 'S49', 120, WorkerDrill],
  ['tables', 'S70', 80, TablesDrill],
  ['sessions', 'S15', 120, SessionsDrill],
  ['slices', 'S71', 60, SlicesDrill],
  ['single', 'S71', 5, SingleDrill],
  ['client', 'S51', 150, ClientDrill],
  ['sharded-client', 'S51', 250, ShardedClientDrill],
  ['traffic', 'S51', 100, TrafficDrill],
  ['controller', 'S50', 50, ControllerDrill],
  ['group', 'S72', 120, GroupDrill],
  ['copy', 'S22', 100, CopyDrill],
  ['move', 'S73', 120, MoveDrill],
  ['mover', 'S73', 120, MoverDrill],
];

/** Each drill has a round, with a new part, in so much of a run's time. */
const ROUND_MICROS = 2 * SECOND;

export const drillsScenario: Scenario = {
  name: 'drills',
  description: 'Component fuzzers: each component in isolation, checked against a simple model.',
  defaultNodes: 1,
  ...zooOf(DRILLS_ZOO),
  start: (world) => start(world, DRILLS),
};

/** `drills/client`: the same rounds that this drill has in that seed of `drills`. */
export const SINGLE_DRILLS: readonly Scenario[] = DRILLS.map((row) => {
  return { ...drillsScenario, name: `drills/${row[0]}`, start: (world) => start(world, [row]) };
});

function start(world: World, rows: readonly Row[]): ScenarioRun {
  const { sim, durationMicros } = world;
  const wrong = Object.entries(DRILLS_ZOO).find(([name]) => world.hasBug(name))?.[1].part;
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
