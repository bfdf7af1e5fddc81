import { HAS_REPEATS, HAS_SAMPLE, test } from '../repeats.js';
import { LAB_TESTS } from './labs.js';
import { runOneSeed } from './one-seed.js';

test('labs: a seed gives the same trace hash in the first run and a later one', (t) => {
  const run = LAB_TESTS.find(({ name }) => name === 'UnreliableAgree')?.run;
  const first = run?.({ seed: 7 }).traceHash;
  t.not(run?.({ seed: 8 }).traceHash, first);
  t.equal(run?.({ seed: 7 }).traceHash, first);
  t.end();
});

runOneSeed(({ lab, name }) => {
  // `UnreliableChurn` repeats this test with more faults.
  const isInSuite = name === 'ReliableChurn' ? HAS_REPEATS : HAS_SAMPLE;
  return (lab === 'raft' || lab === 'mr') && isInSuite;
});
