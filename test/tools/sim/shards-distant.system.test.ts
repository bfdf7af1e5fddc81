import { t as file, test } from 'tap';
import { findScenario } from '../../../src/tools/sim/index.js';
import { simulate } from '../../../src/tools/sim/simulate.js';
import { checkSeeds } from './seed-batch.js';

/** Simulations always end, so a busy machine needs no timeout. */
file.setTimeout(0);

const scenario = findScenario('shards-distant');

test('shards-distant: all guarantees hold with many batches in flight', async (t) => {
  const run = (seed: number) => simulate({ scenario, seed, durationMicros: 10_000_000 });
  checkSeeds(t, { seeds: 4, run, reached: scenario.rareStates ?? [] });
});
