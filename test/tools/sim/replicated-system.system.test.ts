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
  checkSeeds(t, { seeds: 8, run, reached: ["system: a server reports 'replaced'"] });
});
