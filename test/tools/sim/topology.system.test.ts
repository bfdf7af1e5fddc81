/** The scenario `servers` catches admin commands that delete data, and wrong backups. */
import { t as file } from 'tap';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { firstOrRest, repeatTest, scaledTest } from '../../repeats.js';
import { checkSample, recordedFirst } from './seed-batch.js';

file.setTimeout(0);

const durationMicros = 10_000_000;
const SEEDS_MAX = 100;
const RECORDED_SEEDS = { 'join-undone-on-timeout': 4, 'leave-finished-late': 12 };

for (const [bug, recorded] of firstOrRest(Object.entries(RECORDED_SEEDS))) {
  scaledTest(
    `servers: '${bug}' deletes the last copy of a shard, and the real code does not`,
    (t) => {
      for (const seed of recordedFirst(recorded, SEEDS_MAX)) {
        const [violation] = simulate({ scenario: 'servers', seed, bug, durationMicros }).violations;
        // The deleted group may own no shard yet. The bug then only stalls the command.
        if (violation === undefined || violation.invariant === 'liveness.L13') continue;
        t.equal(violation.invariant, 'topology.S80', `seed ${seed}: ${violation.detail}`);
        t.same(simulate({ scenario: 'servers', seed, durationMicros }).violations, []);
        return t.end();
      }
      t.fail(`not caught in ${SEEDS_MAX} seeds`);
      return t.end();
    },
  );
}

for (const bug of firstOrRest(['backup-without-pause', 'restore-reuses-versions'])) {
  scaledTest(`servers: the restored data reveals '${bug}'`, (t) => {
    let found: string | undefined;
    for (let seed = 1; found === undefined && seed <= SEEDS_MAX; seed++) {
      found = simulate({ scenario: 'servers', seed, bug, durationMicros }).violations[0]?.invariant;
    }
    t.equal(found, 'topology.S96');
    t.end();
  });
}

scaledTest(
  'servers: groups with a replica on each server grow and shrink under faults',
  async (t) => {
    checkSample(t, {
      seeds: 7,
      seedsMax: SEEDS_MAX,
      sample: [15],
      run: (seed) => simulate({ scenario: 'servers', seed, durationMicros: 15_000_000 }),
      reached: [
        'topology: a group has a replica on each of five servers',
        'topology: a group has shrunk for a drain',
      ],
    });
  },
);

repeatTest('servers: S46 allows the paused shard clocks of cluster version 2', async (t) => {
  t.same(simulate({ scenario: 'servers', seed: 1878, durationMicros: 30_000_000 }).violations, []);
});

repeatTest(
  'servers: refused backups do not block each other if a leader keeps only one capture',
  async (t) => {
    const run = { scenario: 'servers', seed: 2044, nodes: 5, durationMicros };
    t.same(simulate(run).violations, []);
  },
);
