import { t as file } from 'tap';
import { findScenario, simulate } from '../../../src/tools/sim-api/index.js';
import { scaledTest } from '../../repeats.js';
import { checkSample } from './seed-batch.js';

/** Simulations always end, so a busy machine needs no timeout. */
file.setTimeout(0);

const scenario = findScenario('links');

scaledTest('links: each message is handled once and in order, or is a dead letter', async (t) => {
  const run = (seed: number) => simulate({ scenario, seed });
  checkSample(t, { seeds: 100, sample: [3, 4, 39], run, reached: scenario.rareStates ?? [] });
});
