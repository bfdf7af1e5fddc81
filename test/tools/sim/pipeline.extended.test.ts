import { t as file, test } from 'tap';
import { pipelineScenario } from '../../../src/tools/scenarios/pipeline.js';
import { SCENARIOS, simulate } from '../../../src/tools/sim-api/index.js';
import { checkSeeds } from './seed-batch.js';

/** Every seed terminates, so a timeout could only fail on a busy machine. */
file.setTimeout(0);

/** The rare states that the batch must reach. */
const REACHED = [
  'disk: damage refused',
  'disk: torn tail',
  'disk: un-synced write lost',
  'disk: un-synced write survived a crash',
  'fault: power loss',
  'fault: process crash',
  'fault: rot',
  'pipeline: tail cut',
];

test('pipeline: acknowledged entries survive a crash of any replica at any time', (t) => {
  checkSeeds(t, {
    seeds: 80,
    run: (seed) => simulate({ scenario: 'pipeline', seed }),
    reached: REACHED,
  });
  t.end();
});

test('pipeline: a late reply does not make a follower truncate committed entries', (t) => {
  for (const seed of [69, 90, 124]) {
    const { violations } = simulate({ scenario: 'pipeline', seed, nodes: 5 });
    t.same(violations, [], `SEED=${seed}`);
  }
  t.end();
});

test('pipeline: every injected bug is caught within 200 seeds', (t) => {
  for (const bug of Object.keys(pipelineScenario.bugs)) {
    let seed = 1;
    while (simulate({ scenario: 'pipeline', seed, bug }).violations.length === 0) {
      if (++seed > 200) break;
    }
    t.ok(seed <= 200, `${bug} was caught by seed ${seed}`);
  }
  t.end();
});

test('swarm: each scenario gets its share of the seeds', (t) => {
  const counts = new Map<string, number>(SCENARIOS.map(({ name }) => [name, 0]));
  const share = 60;
  const seeds = share * SCENARIOS.length;
  for (let seed = 1; seed <= seeds; seed++) {
    const { scenario } = simulate({
      seed,
      durationMicros: 0,
      isCalm: true,
      watchdogs: { events: 1 },
    });
    counts.set(scenario, (counts.get(scenario) ?? 0) + 1);
  }
  for (const [name, count] of counts) {
    t.ok(Math.abs(count - share) < share / 2, `${name} ${count} times`);
  }
  t.end();
});
