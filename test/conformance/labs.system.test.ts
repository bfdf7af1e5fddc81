import { test } from 'tap';
import { LAB_TESTS } from './labs.js';
import { runOneSeed } from './one-seed.js';

test('labs: a seed gives the same trace hash in the first run and a later one', (t) => {
  const run = LAB_TESTS.find(({ name }) => name === 'UnreliableAgree')?.run;
  const first = run?.({ seed: 7 }).traceHash;
  t.not(run?.({ seed: 8 }).traceHash, first);
  t.equal(run?.({ seed: 7 }).traceHash, first);
  t.end();
});

runOneSeed(({ lab }) => lab === 'raft' || lab === 'mr');
