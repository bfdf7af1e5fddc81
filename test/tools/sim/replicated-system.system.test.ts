import { test } from 'tap';
import { findScenario, simulate } from '../../../src/tools/sim-api/index.js';
import { checkSeeds } from './seed-batch.js';

const scenario = findScenario('replicated-system');

test('replicated-system: a bank stays exact through takeovers', async (t) => {
  const run = (seed: number) => simulate({ scenario, seed, durationMicros: 10_000_000 });
  checkSeeds(t, { seeds: 3, run, reached: ['system: two servers are active'] });
});

const REGRESSIONS = {
  'a reply that was lost with its server is sent again by the next one': 27,
  'a session delivers a burst of answers that exceeds its backlog limit': 225,
};

for (const [claim, seed] of Object.entries(REGRESSIONS)) {
  test(`replicated-system: ${claim}`, async (t) => {
    t.same(simulate({ scenario, seed, durationMicros: 30_000_000 }).violations, []);
  });
}
