import { test } from 'tap';
import { runBenchmark } from '../../bench/framework/runner.js';
import { simBenchmark } from '../../bench/sim.js';

const OPTIONS = { nodes: 3, duration: 0, proposals: 50, steady: 15 };

function run(seeds: number, signal: AbortSignal) {
  const settings = { quick: true, runs: 1, seed: 1, against: [], progress: () => {}, signal };
  return runBenchmark(simBenchmark, { ...settings, options: { ...OPTIONS, seeds } });
}

test('bench sim: with no seeds, it still compares the steady load with real time', async (t) => {
  const { rows } = await run(0, new AbortController().signal);
  const names = rows.map(({ name }) => name);
  t.same(names, ['real time', 'raft, 3 nodes, 50 proposals/s, no faults: simulated time']);
});

test('bench sim: a signal is handled between two seeds', async (t) => {
  const controller = new AbortController();
  setImmediate(() => controller.abort(new Error('stopped by SIGINT')));
  // A run of so many seeds would take minutes.
  await t.rejects(run(100_000, controller.signal), { message: 'stopped by SIGINT' });
});
