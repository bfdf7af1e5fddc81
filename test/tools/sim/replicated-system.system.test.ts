import { test } from 'tap';
import { findScenario, simulate } from '../../../src/tools/sim-api/index.js';
import { checkSeeds } from './seed-batch.js';

const scenario = findScenario('replicated-system');

test('replicated-system: a bank stays exact through takeovers', async (t) => {
  const run = (seed: number) => simulate({ scenario, seed, durationMicros: 10_000_000 });
  checkSeeds(t, { seeds: 3, run, reached: ['system: two servers are active'] });
});

test('replicated-system: a bank on five servers stays exact too', async (t) => {
  const run = (seed: number) => simulate({ scenario, seed, nodes: 5, durationMicros: 10_000_000 });
  checkSeeds(t, { seeds: 4, run, reached: ["system: a server reports 'replaced'"] });
});

const REGRESSIONS = {
  'a reply that was lost with its server is sent again by the next one': 27,
  'a session delivers a burst of answers that exceeds its backlog limit': 225,
};

for (const [claim, seed] of Object.entries(REGRESSIONS)) {
  test(`replicated-system: ${claim}`, async (t) => {
    t.same(simulate({ scenario, seed, nodes: 3, durationMicros: 30_000_000 }).violations, []);
  });
}
