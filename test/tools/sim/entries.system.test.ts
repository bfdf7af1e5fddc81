import { t as file, test } from 'tap';
import { findScenario, simulate } from '../../../src/tools/sim/index.js';
import { checkSeeds } from './seed-batch.js';

file.setTimeout(0);

test('entries: the store and its clients keep every invariant, and reach every rare state', (t) => {
  checkSeeds(t, {
    seeds: 14,
    run: (seed) => simulate({ scenario: 'entries', seed, durationMicros: 10_000_000 }),
    reached: ['entries.moves', ...(findScenario('entries').rareStates ?? [])],
  });
  t.end();
});
