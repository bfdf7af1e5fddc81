import { test } from 'tap';
import { NumberTable } from '../../actors/number-table.js';
import { stream } from '../../src/runtime/random/prng.js';

test('number table: matches a Map under random inserts and deletes', (t) => {
  const random = stream('1', 'number-table');
  const table = new NumberTable<string>();
  const map = new Map<number, string>();
  // As correlation numbers are: large, counting up, some of them waiting for long.
  let next = 3 * 2 ** 32;
  for (let step = 0; step < 20_000; step++) {
    const some = next - random.below(200);
    if (random.bernoulli(1, 2)) {
      table.set(++next, `${step}`);
      map.set(next, `${step}`);
    } else if (random.bernoulli(1, 100)) {
      table.set(some, 'again');
      map.set(some, 'again');
    } else if (table.delete(some) !== map.delete(some)) t.fail(`delete ${some} in step ${step}`);
    if (table.get(some) !== map.get(some)) t.fail(`get ${some} in step ${step}`);
    if (table.has(some) !== map.has(some)) t.fail(`has ${some} in step ${step}`);
    if (step % 1_000 > 0) continue;
    const ascending = [...map].sort(([a], [b]) => a - b).map(([, value]) => value);
    t.same(table.values(), ascending);
    t.equal(table.size, map.size);
  }
  table.clear();
  t.same([table.size, table.values(), table.get(next)], [0, [], undefined]);
  t.end();
});
