import { t as file } from 'tap';
import { findScenario, simulate, usualNodes } from '../../../src/tools/sim-api/index.js';
import { scaledTest, seedsFrom } from '../../repeats.js';
import { checkSample } from './seed-batch.js';

file.setTimeout(0);

scaledTest('remote: clients and relays keep every invariant, and reach every rare state', (t) => {
  checkSample(t, {
    seeds: 30,
    sample: [1, 2, 3, 15, 19, 30],
    seedsMax: 200,
    run: (seed) => simulate({ scenario: 'remote', seed, durationMicros: 20_000_000 }),
    reached: findScenario('remote').rareStates ?? [],
  });
  t.end();
});

scaledTest('remote-failover: clients leave a failed server in time, and keep a slow one', (t) => {
  for (const seed of seedsFrom(1, { system: 1, extended: 4 })) {
    const nodes = usualNodes('remote-failover', seed);
    t.same(simulate({ scenario: 'remote-failover', seed, nodes }).violations, [], `SEED=${seed}`);
  }
  t.end();
});
