import { invariantIdOf } from '../../../src/tools/sim/invariants.js';
import { findScenario, simulate } from '../../../src/tools/sim-api/index.js';
import { scaledTest, test } from '../../repeats.js';
import { checkSample, checkSeeds } from './seed-batch.js';

const scenario = findScenario('raft-failover');
const durationMicros = 10_000_000;

test('raft: true hints replace a dead leader, and false ones leave a healthy leader alone', (t) => {
  const run = (seed: number) => simulate({ scenario, seed, durationMicros });
  checkSeeds(t, { seeds: 4, run, reached: ['raft: leader replaced after a hint'] });
  t.end();
});

scaledTest('raft: a silent leader is replaced quickly, and a slow one is kept', (t) => {
  const run = (seed: number) => simulate({ scenario: 'raft-silence', seed, durationMicros });
  const reached = ['while sleeping', 'after hiccups'].map(
    (it) => `raft: silent leader replaced ${it}`,
  );
  checkSample(t, { seeds: 4, sample: [1], run, reached });
  t.end();
});

for (const [bug, invariants] of Object.entries(scenario.caughtBy ?? {})) {
  test(`raft: the injected bug ${bug} is caught`, (t) => {
    let caught: string | undefined;
    for (let seed = 1; caught === undefined && seed <= 20; seed++) {
      caught = simulate({ scenario, seed, bug, durationMicros }).violations[0]?.invariant;
    }
    t.ok(invariants.includes(invariantIdOf(caught ?? '') ?? ''), `by ${caught}`);
    t.end();
  });
}
