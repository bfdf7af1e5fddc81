import { test } from 'tap';
import { ratesOf } from '../../bench/capacity.js';

test('bench capacity: the server with the most CPU time in all rounds is the limit', async (t) => {
  const rounds = [
    { writes: 1000, elapsedMs: 400, cpuMs: [90, 60, 10] },
    { writes: 2000, elapsedMs: 600, cpuMs: [10, 90, 100] },
  ];
  t.same(ratesOf(rounds), { estimated: 20_000, measured: 3000 });
});
