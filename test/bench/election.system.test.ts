import { test } from 'tap';
import { ElectionTrials } from '../../bench/peers/election-trials.js';

test('bench election: a trial ends when all other nodes know the new leader', async (t) => {
  const { signal } = new AbortController();
  const range = { minMs: 60, maxMs: 120, isProtected: false, kills: false };
  const trials = await ElectionTrials.start({ ...range, dataDir: t.testdir(), seed: 1, signal });
  try {
    for (let trial = 0; trial < 2; trial++) {
      const { ms, elections, splits } = await trials.crash();
      // The crash happens at most half a timeout after a heartbeat.
      t.ok(ms > 25, `${ms} ms`);
      t.ok(elections > splits, `${elections} elections, ${splits} without a winner`);
    }
    t.ok((await trials.transfer()) > 0);
  } finally {
    await trials.close();
  }
});

test('bench election: the killed leader restarts from its disk', async (t) => {
  const { signal } = new AbortController();
  const range = { minMs: 60, maxMs: 120, isProtected: true, kills: true };
  const trials = await ElectionTrials.start({ ...range, dataDir: t.testdir(), seed: 2, signal });
  try {
    const { ms } = await trials.crash();
    t.ok(ms > 0, `${ms} ms`);
    t.ok((await trials.transfer()) > 0, 'all five follow one leader again');
  } finally {
    await trials.close();
  }
});
