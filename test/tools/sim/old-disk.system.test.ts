import { test } from 'tap';
import { invariantIdOf } from '../../../src/tools/sim/invariants.js';
import { findScenario, simulate } from '../../../src/tools/sim-api/index.js';
import { checkSeeds } from './seed-batch.js';

const scenario = findScenario('raft-old-disk');

test('raft: a follower restored from an old copy catches up, and no commit is lost', (t) => {
  const run = (seed: number) => simulate({ scenario, seed, durationMicros: 5_000_000 });
  const reached = ['raft: old disk restored', 'raft: leader killed while an old disk catches up'];
  checkSeeds(t, { seeds: 4, run, reached });
  t.end();
});

for (const [bug, invariants] of Object.entries(scenario.caughtBy ?? {})) {
  test(`raft: the injected bug ${bug} is caught`, (t) => {
    let caught: string | undefined;
    for (let seed = 1; caught === undefined && seed <= 20; seed++) {
      caught = simulate({ scenario, seed, bug }).violations[0]?.invariant;
    }
    t.ok(invariants.includes(invariantIdOf(caught ?? '') ?? ''), `by ${caught}`);
    t.end();
  });
}
