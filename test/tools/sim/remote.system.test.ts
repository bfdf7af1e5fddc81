import { t as file, test } from 'tap';
import { findScenario, simulate, usualNodes } from '../../../src/tools/sim/index.js';

file.setTimeout(0);

const SEEDS = { min: 20, max: 200 };

test('remote: clients and relays keep every invariant, and reach every rare state', (t) => {
  const unreached = new Set(findScenario('remote').rareStates);
  for (let seed = 1; seed <= (unreached.size > 0 ? SEEDS.max : SEEDS.min); seed++) {
    const run = simulate({ scenario: 'remote', seed, durationMicros: 20_000_000 });
    t.same(run.violations, [], `SEED=${seed}`);
    for (const name of Object.keys(run.counters)) unreached.delete(name);
  }
  t.same([...unreached], []);
  t.end();
});

test('remote-failover: clients leave a failed server in time, and keep a slow one', (t) => {
  for (let seed = 1; seed <= Number(process.env['SEEDS'] ?? 4); seed++) {
    const nodes = usualNodes('remote-failover', seed);
    t.same(simulate({ scenario: 'remote-failover', seed, nodes }).violations, [], `SEED=${seed}`);
  }
  t.end();
});
