import { test } from 'tap';
import { ratesOf } from '../../bench/capacity.js';

test('bench capacity: the server with the most CPU time is the limit', async (t) => {
  const cost = { writes: 3000, elapsedMs: 1000, cpuMs: [100, 150, 110] };
  t.same(ratesOf(cost), { estimated: 20_000, measured: 3000 });
});
