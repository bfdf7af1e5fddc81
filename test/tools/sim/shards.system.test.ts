import { t as file } from 'tap';
import { drawPlan } from '../../../src/tools/scenarios/shards/plan.js';
import { shardsScenarioWith } from '../../../src/tools/scenarios/shards/shards.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { repeatTest, test } from '../../repeats.js';
import { checkSeeds } from './seed-batch.js';

/** Simulations always end, so a busy machine needs no timeout. */
file.setTimeout(0);

const SEEDS = 5;
const DURATION_MICROS = 3_000_000;

/** The states of a move that these seeds must reach. */
const REACHED = ['pulling', 'installing', 'claiming', 'offered', 'frozen', 'deleting'];

/** Every group has three replicas. */
const FULL = shardsScenarioWith((world) => ({ ...drawPlan(world), replicated: undefined }));

function run(seed: number, bug?: string) {
  return simulate({ scenario: 'shards', seed, nodes: 3, durationMicros: DURATION_MICROS, bug });
}

test('shards: nothing is lost, repeated or served twice by a move (S13-S16, S20-S23, L9)', (t) => {
  checkSeeds(t, { seeds: SEEDS, run, reached: REACHED.map((what) => `shards: ${what}`) });
  t.end();
});

repeatTest('shards: clients and moves find a group after its members change', (t) => {
  // Seed 11: what a leader had asked was not asked of the new members. Seed 14: a client kept to
  // those that had been members. Seed 39: a group had left, with shards to give.
  for (const seed of [11, 14, 39]) {
    const { violations } = simulate({ scenario: FULL, seed, durationMicros: 5_000_000 });
    t.same(violations, [], `SEED=${seed}`);
  }
  t.end();
});

repeatTest('shards: a join that failed under faults succeeds after them', (t) => {
  const options = { scenario: FULL, seed: 795, nodes: 3, durationMicros: 10_000_000 };
  t.same(simulate(options).violations, [], 'SEED=795');
  t.end();
});

test('shards: a source that deletes a shard too early is caught', (t) => {
  const canary = (seed: number) =>
    simulate({
      scenario: 'shards',
      seed,
      bug: 'J6-deleted-uncommitted',
      durationMicros: 10_000_000,
    });
  let seed = 1;
  let [violation] = canary(seed).violations;
  while (violation === undefined && seed < 40) [violation] = canary(++seed).violations;
  t.match(violation?.invariant, /^shards\.S22$/);
  t.end();
});
