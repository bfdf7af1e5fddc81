import { t as file } from 'tap';
import { findScenario, simulate } from '../../../src/tools/sim-api/index.js';
import { scaledTest } from '../../repeats.js';
import { checkSample } from './seed-batch.js';

file.setTimeout(0);

scaledTest(
  'entries: the store and its clients keep every invariant, and reach every rare state',
  (t) => {
    checkSample(t, {
      seeds: 14,
      sample: [1, 2, 6, 10, 11],
      run: (seed) => simulate({ scenario: 'entries', seed, durationMicros: 10_000_000 }),
      reached: ['entries.moves', ...(findScenario('entries').rareStates ?? [])],
    });
    t.end();
  },
);
