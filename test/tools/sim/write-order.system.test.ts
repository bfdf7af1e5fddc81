import { t as file } from 'tap';
import { findScenario, simulate } from '../../../src/tools/sim-api/index.js';
import { scaledTest } from '../../repeats.js';
import { checkSample } from './seed-batch.js';

/** Simulations always end, so a busy machine needs no timeout. */
file.setTimeout(0);

const scenario = findScenario('write-order');

scaledTest('write-order: writes keep their order through each kind of failover', async (t) => {
  const run = (seed: number) => simulate({ scenario, seed, durationMicros: 15_000_000 });
  checkSample(t, { seeds: 8, sample: [3, 5], run, reached: scenario.rareStates ?? [] });
});
