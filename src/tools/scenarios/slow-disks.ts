/**
 * Variants of other scenarios in which every sync takes 300 ms to 2 s, like a busy hard disk or a
 * throttled volume. The disks stay slow after the other faults stop, and the scenario must still
 * reach its liveness goal.
 */
import { DEFAULT_OPTIONS } from '../../../machines/raft/state.js';
import { FAULT_CLASSES, type Scenario, type World } from '../sim/scenario.js';
import { kvScenarioWith } from './kv/kv.js';
import { drawPlan as drawKvPlan } from './kv/plan.js';
import { drawPlan } from './raft/plan.js';
import { raftScenarioWith } from './raft/raft.js';
import { withReserve } from './raft/reserve.js';

const MILLI = 1000;
const SYNC_MICROS = [300 * MILLI, 2000 * MILLI] as const;
/** The mean random delay that is added to each sync. */
const SPREAD_MICROS = 50 * MILLI;
/** The clients' timeout. Retrying before the disks can finish would only add writes. */
const TIMEOUT_MICROS = 10_000 * MILLI;
/** The factor for the scenario's recovery time limit, which assumes fast disks. */
const LONGER = 10;

function onSlowDisks(scenario: Scenario): Scenario {
  return {
    ...scenario,
    name: `${scenario.name}-slow-disks`,
    description: `The scenario '${scenario.name}' on disks that take 300 ms to 2 s for a sync.`,
    start: (world) => {
      const run = scenario.start(world);
      const { actors, classes = FAULT_CLASSES } = run.faults;
      const slowDown = slowDisks(world, actors);
      slowDown();
      return {
        ...run,
        faults: { ...run.faults, classes: classes.filter((it) => it !== 'disk') },
        heal: (lost) => {
          slowDown();
          run.heal?.(lost);
        },
        livenessMicros: LONGER * run.livenessMicros,
      };
    },
  };
}

/** In half of the seeds all disks have the same speed. Otherwise each has its own. */
function slowDisks({ sim }: World, actors: readonly string[]): () => void {
  const random = sim.stream('slow-disks');
  const common = random.uniform(...SYNC_MICROS);
  const areAlike = random.bernoulli(1, 2);
  const speeds = actors.map((name) => {
    sim.kernel.choices.require('fault', name, 'has a very slow disk');
    return [name, areAlike ? common : random.uniform(...SYNC_MICROS)] as const;
  });
  return () => {
    for (const [name, syncMicrosMin] of speeds) {
      sim.disk(name).setFaults({ syncMicrosMin, syncMicrosMean: SPREAD_MICROS });
    }
  };
}

/** With a window of one entry per sync, catching up after the faults would take hours. */
const WIDE = {
  windowEntries: DEFAULT_OPTIONS.windowEntries,
  windowBytes: DEFAULT_OPTIONS.windowBytes,
  appendBytesMax: DEFAULT_OPTIONS.appendBytesMax,
};

export const raftOnSlowDisks = onSlowDisks(
  raftScenarioWith(({ random, nodes, sim }) => {
    const plan = withReserve(drawPlan(random, nodes), sim);
    return { ...plan, options: { ...plan.options, ...WIDE } };
  }),
);

export const kvOnSlowDisks = onSlowDisks(
  kvScenarioWith((world, needs) => {
    const plan = drawKvPlan(world, needs);
    // A lock must outlive the command that takes it, and a session the one that opens it.
    const load = {
      ...plan.load,
      requestMicros: TIMEOUT_MICROS,
      lockTtlMicros: 2 * TIMEOUT_MICROS,
    };
    const rsm = { ...plan.rsm, sessionTtlMicros: 60 * TIMEOUT_MICROS };
    return { ...plan, load, rsm, options: { ...plan.options, ...WIDE } };
  }),
);
