import { t as file } from 'tap';
import { findScenario, simulate } from '../../../src/tools/sim-api/index.js';
import { scaledTest } from '../../repeats.js';
import { checkSample } from './seed-batch.js';

/** Simulations always end, so a busy machine needs no timeout. */
file.setTimeout(0);

const scenario = findScenario('shards-distant');

scaledTest('shards-distant: all guarantees hold with many batches in flight', async (t) => {
  const run = (seed: number) => simulate({ scenario, seed, durationMicros: 10_000_000 });
  checkSample(t, {
    seeds: 8,
    sample: [5, 8],
    seedsMax: 40,
    run,
    reached: scenario.rareStates ?? [],
  });
});
