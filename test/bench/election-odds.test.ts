import { test } from 'tap';
import { expectedSplits } from '../../bench/election.js';
import { type Electorate, electionOdds, oddsWithin } from '../../bench/peers/election-odds.js';
import { stream } from '../../src/runtime/random/prng.js';

/** Four of five live, all may win, and there is one latency, of a tenth of the range. */
const PLAIN: Electorate = {
  minMs: 100,
  maxMs: 200,
  latenciesMs: [10],
  timerMs: 0,
  logs: [1, 1, 1, 1],
  quorum: 3,
};

/** Per cent of the first terms that are contested. */
function splits(electorate: Electorate): number {
  const odds = electionOdds(electorate, 20_000, stream(1, 'odds'));
  return (100 * odds.splits) / odds.elections;
}

test('bench election: the model matches the formula where the formula applies (thesis §9.2)', async (t) => {
  for (const latencyMs of [1, 10, 20]) {
    const wanted = 100 * expectedSplits(latencyMs / 100);
    const found = splits({ ...PLAIN, latenciesMs: [latencyMs] });
    t.ok(Math.abs(found - wanted) < 0.1 + wanted / 12, `${found} % for ${wanted} %`);
  }
});

test('bench election: unequal latencies and coarse timers split votes between two candidates', async (t) => {
  const plain = { ...PLAIN, latenciesMs: [1] };
  t.ok(splits(plain) < 0.2);
  t.ok(splits({ ...plain, latenciesMs: [0.5, 1, 1.5, 2] }) > 0.4);
  t.ok(
    splits({ ...plain, timerMs: 1 }) < 0.3,
    "the first candidate's request reaches every node first",
  );
  t.ok(splits({ ...plain, latenciesMs: [0.9, 1, 1.1], timerMs: 1 }) > 0.7);
});

test('bench election: a long-running model yields to the event loop and can be aborted', async (t) => {
  // The latency is eight times the timeout range, so 20,000 crashes would take half an hour.
  const endless = { ...PLAIN, minMs: 150, maxMs: 151, latenciesMs: [8], timerMs: 1 };
  const stop = new AbortController();
  const limits = { crashes: 20_000, millis: 1, signal: stop.signal };
  const odds = await oddsWithin(endless, limits, stream(1, 'odds'));
  t.ok(
    odds.elections > 0 && odds.elections > odds.splits,
    'it returns the elections that finished in time',
  );
  // The model yields to the event loop, so this callback can abort it.
  setImmediate(() => stop.abort(new Error('stopped')));
  const all = oddsWithin(endless, { ...limits, millis: 60_000 }, stream(1, 'odds'));
  await t.rejects(all, /stopped/);
});
