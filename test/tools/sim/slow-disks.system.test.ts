import { test } from 'tap';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { checkSeeds } from './seed-batch.js';

for (const scenario of ['raft-slow-disks', 'kv-slow-disks']) {
  test(`${scenario}: all guarantees hold while a sync takes up to 2 s`, (t) => {
    const run = (seed: number) => simulate({ scenario, seed, durationMicros: 6_000_000 });
    checkSeeds(t, { seeds: 3, run, reached: [] });
    t.end();
  });
}

test('raft-slow-disks: a pause that counts as disk latency is caught', (t) => {
  const options = { scenario: 'raft-slow-disks', nodes: 3, bug: 'G5-pause-as-slow-disk' };
  let caught: string | undefined;
  for (let seed = 1; caught === undefined && seed <= 20; seed++) {
    caught = simulate({ ...options, seed }).violations[0]?.invariant;
  }
  t.equal(caught, 'disk.latency');
  t.end();
});
