import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import type { GroupSpec } from '../../../machines/shards/configuration.js';
import { relieve } from '../../../machines/shards/load.js';

const RUNS = 1000;

function group(gid: number, weight = 1): GroupSpec {
  return { gid, servers: [`${gid}a`], weight };
}

function loads(
  owners: readonly number[],
  groups: readonly GroupSpec[],
  rates: readonly number[],
): readonly number[] {
  return groups.map(({ gid, weight }) => {
    return (
      owners.reduce((sum, it, shard) => sum + (it === gid ? (rates[shard] ?? 0) : 0), 0) / weight
    );
  });
}

function meanOf(groups: readonly GroupSpec[], rates: readonly number[]): number {
  const weight = groups.reduce((sum, it) => sum + it.weight, 0);
  return rates.reduce((sum, rate) => sum + rate, 0) / weight;
}

/** Rebalances until no shard moves, and checks the loads after each step. */
function settle(owners: readonly number[], groups: readonly GroupSpec[], rates: readonly number[]) {
  let now = owners;
  for (let rounds = 0; rounds < 100; rounds++) {
    const next = relieve(now, groups, rates);
    if (next === now) return now;
    const [before, after] = [now, next].map((it) => Math.max(...loads(it, groups, rates)));
    assert.ok((after as number) <= (before as number), 'the busiest group has more than before');
    now = next;
  }
  return assert.fail('shards move for ever');
}

const store = fc
  .record({
    weights: fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 2, maxLength: 5 }),
    rates: fc.array(fc.oneof(fc.nat(100), fc.nat(5000)), { minLength: 4, maxLength: 32 }),
  })
  .chain(({ weights, rates }) => {
    const owner = fc.integer({ min: 1, max: weights.length });
    const owners = fc.array(owner, { minLength: rates.length, maxLength: rates.length });
    return owners.map((it) => ({
      owners: it,
      rates,
      groups: weights.map((weight, at) => group(at + 1, weight)),
    }));
  });

test('load: whatever the load, shards move a few times and then stay', async () => {
  await fc.assert(
    fc.property(store, ({ owners, groups, rates }) => {
      const end = settle(owners, groups, rates);
      const now = loads(end, groups, rates);
      const busiest = groups[now.indexOf(Math.max(...now))] as GroupSpec;
      const idlest = groups[now.indexOf(Math.min(...now))] as GroupSpec;
      const mean = meanOf(groups, rates);
      if (Math.max(...now) <= 1.25 * mean) return;
      // Then no shard of the busiest group would do better with the idlest one.
      for (const [shard, owner] of end.entries()) {
        if (owner !== busiest.gid) continue;
        const moved = end.map((it, at) => (at === shard ? idlest.gid : it));
        const both = loads(moved, [busiest, idlest], rates);
        assert.ok(Math.max(...both) > Math.max(...now) - 0.05 * mean - 1e-6, `shard ${shard}`);
      }
    }),
    { numRuns: RUNS },
  );
});

test('load: a 5% fluctuation moves no well-placed shard', async () => {
  const sway = fc.iterator(fc.double({ min: 0.95, max: 1.05, noNaN: true }), {
    minLength: Infinity,
  });
  await fc.assert(
    fc.property(store, sway, ({ owners, groups, rates }, factors) => {
      const end = settle(owners, groups, rates);
      if (Math.max(...loads(end, groups, rates)) > 1.1 * meanOf(groups, rates)) return;
      const swayed = rates.map((rate) => rate * (factors.next().value as number));
      assert.equal(relieve(end, groups, swayed), end);
    }),
    { numRuns: RUNS },
  );
});

test('load: the hottest shards move to the group with the lowest weighted load', (t) => {
  const groups = [group(1), group(2), group(3, 2)];
  const rates = [1000, 900, 800, 700, 10, 10, 10, 10];
  t.same(relieve([1, 1, 1, 1, 2, 2, 3, 3], groups, rates), [3, 2, 1, 3, 2, 2, 3, 3]);
  t.end();
});

test('load: a single hot shard stays, because moving it would not help', (t) => {
  const owners = [1, 1, 2, 2];
  t.equal(relieve(owners, [group(1), group(2)], [5000, 0, 10, 10]), owners);
  t.same(relieve(owners, [group(1), group(2)], [5000, 900, 10, 10]), [1, 2, 2, 2]);
  t.equal(relieve(owners, [group(1), group(2)], [0, 0, 0, 0]), owners, 'there is no load');
  t.equal(relieve(owners, [group(1)], [1, 1, 1, 1]), owners, 'there is no other group');
  t.end();
});
