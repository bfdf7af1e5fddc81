import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import { type GroupSpec, NO_GROUP } from '../../../machines/shards/configuration.js';
import { rebalance } from '../../../machines/shards/rebalance.js';
import { isBalanced } from '../../../src/tools/scenarios/shards/balance.js';

const RUNS = 1000;

function group(gid: number, weight = 1): GroupSpec {
  return { gid, servers: [`${gid}a`], weight };
}

/** How many shards that have an owner among the groups leave it. */
function moves(
  from: readonly number[],
  to: readonly number[],
  groups: readonly GroupSpec[],
): number {
  const stays = new Set(groups.map(({ gid }) => gid));
  return from.filter((owner, shard) => stays.has(owner) && to[shard] !== owner).length;
}

/** The true minimum, by trying every assignment. */
function fewestMoves(owners: readonly number[], groups: readonly GroupSpec[]): number {
  let fewest = Number.POSITIVE_INFINITY;
  const next = [...owners];
  const assign = (shard: number): void => {
    if (shard === owners.length) {
      if (isBalanced(next, groups)) fewest = Math.min(fewest, moves(owners, next, groups));
      return;
    }
    for (const { gid } of groups) {
      next[shard] = gid;
      assign(shard + 1);
    }
  };
  assign(0);
  return fewest;
}

const weights = fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 1, maxLength: 3 });
const few = fc.array(fc.nat(4), { minLength: 1, maxLength: 6 });

test('rebalance: no balanced assignment moves fewer shards', async () => {
  await fc.assert(
    fc.property(few, weights, (owners, ws) => {
      const groups = ws.map((weight, at) => group(at + 1, weight));
      const next = rebalance(owners, groups);
      assert.ok(isBalanced(next, groups), `${next}`);
      assert.equal(moves(owners, next, groups), fewestMoves(owners, groups), `${next}`);
    }),
    { numRuns: RUNS },
  );
});

test('rebalance: a balanced assignment does not change', async () => {
  const many = fc.array(fc.nat(9), { minLength: 1, maxLength: 64 });
  const gids = fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { minLength: 1, maxLength: 9 });
  await fc.assert(
    fc.property(
      many,
      gids,
      fc.iterator(fc.integer({ min: 1, max: 9 }), { minLength: Infinity }),
      (owners, of, ws) => {
        const groups = of.sort((a, b) => a - b).map((gid) => group(gid, ws.next().value as number));
        const next = rebalance(owners, groups);
        assert.ok(isBalanced(next, groups));
        assert.deepEqual(rebalance(next, groups), next);
        // A second measure of balance: groups of equal weight differ by at most one shard.
        for (const a of groups) {
          for (const b of groups.filter(({ weight }) => weight === a.weight)) {
            const count = (gid: number) => next.filter((owner) => owner === gid).length;
            assert.ok(Math.abs(count(a.gid) - count(b.gid)) <= 1);
          }
        }
      },
    ),
    { numRuns: RUNS },
  );
});

test('rebalance: without groups no shard is assigned, and shares follow the weights', (t) => {
  t.same(rebalance([1, 2], []), [NO_GROUP, NO_GROUP]);
  const shares = rebalance(
    Array.from({ length: 12 }, () => NO_GROUP),
    [group(1, 1), group(2, 3)],
  );
  t.equal(shares.filter((owner) => owner === 2).length, 9);
  t.same(rebalance([1, 1, 1, 2], [group(1), group(2)]), [1, 1, 2, 2]);
  t.end();
});
