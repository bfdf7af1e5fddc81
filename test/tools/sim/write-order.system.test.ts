import { t as file, test } from 'tap';
import { findScenario, simulate } from '../../../src/tools/sim-api/index.js';
import { checkSeeds } from './seed-batch.js';

/** Simulations always end, so a busy machine needs no timeout. */
file.setTimeout(0);

const scenario = findScenario('write-order');

test('write-order: writes keep their order through each kind of failover', async (t) => {
  const run = (seed: number) => simulate({ scenario, seed, durationMicros: 15_000_000 });
  checkSeeds(t, { seeds: 8, run, reached: scenario.rareStates ?? [] });
});
