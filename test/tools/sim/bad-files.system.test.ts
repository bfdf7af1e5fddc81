import { test } from 'tap';
import { findScenario, simulate } from '../../../src/tools/sim-api/index.js';
import { seedCount } from '../../repeats.js';
import { checkSeeds } from './seed-batch.js';

const scenario = findScenario('raft-bad-files');

test('raft: nodes whose files go bad save their state again, and lose nothing', (t) => {
  const run = (seed: number) => simulate({ scenario, seed, durationMicros: 5_000_000 });
  const reached = ['disk: corrupt files repaired', 'disk: corrupt files lost', 'journal: retired'];
  checkSeeds(t, { seeds: seedCount({ system: 12, extended: 200 }), run, reached });
  t.end();
});
