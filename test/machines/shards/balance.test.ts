import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import { BEGIN_SHARE, balancedOwners, groupsAbove } from '../../../machines/shards/balance.js';

type Numbers = readonly number[];

function groupsOf(weights: Numbers) {
  return weights.map((weight, at) => ({ gid: at + 1, servers: [], weight }));
}

/** Balances until no shard moves. */
function settle(owners: Numbers, weights: Numbers, counts: Numbers): Numbers {
  let assignment = { owners, groups: groupsOf(weights) };
  for (let rounds = 0; rounds < 50; rounds++) {
    const next = balancedOwners(assignment, counts, groupsAbove(BEGIN_SHARE, assignment, counts));
    if (next === undefined) return assignment.owners;
    assignment = { ...assignment, owners: next };
  }
  return assert.fail('the moves never stop');
}

function stores(count: fc.Arbitrary<number>, minLength: number, maxLength: number) {
  const weights = fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 2, maxLength: 6 });
  const shard = fc.record({ count, place: fc.oneof(fc.constant(0), fc.nat(5)) });
  const shards = fc.array(shard, { minLength, maxLength, size: 'max' });
  return fc.tuple(weights, shards).map(([weights, shards]) => ({
    weights,
    owners: shards.map(({ place }) => 1 + (place % weights.length)),
    counts: shards.map((it) => it.count),
  }));
}

test('balance: many small shards end with no group 25% above the mean', async () => {
  const property = fc.property(stores(fc.integer({ min: 1, max: 5 }), 300, 1024), (it) => {
    const end = { owners: settle(it.owners, it.weights, it.counts), groups: groupsOf(it.weights) };
    assert.deepEqual(groupsAbove(BEGIN_SHARE, end, it.counts), []);
  });
  await fc.assert(property, { numRuns: 40 });
});

test('balance: under any load, the moves stop, and unused shards stay', async () => {
  const property = fc.property(stores(fc.oneof(fc.nat(3), fc.nat(5000)), 1, 32), (it) => {
    const end = settle(it.owners, it.weights, it.counts);
    const unused = (owners: Numbers) => owners.filter((_, shard) => it.counts[shard] === 0);
    assert.deepEqual(unused(end), unused(it.owners));
  });
  await fc.assert(property, { numRuns: 500 });
});

test('balance: a hot shard stays, and only a busy neighbor leaves it', async (t) => {
  const owners = [1, 1, 2, 2];
  t.equal(settle(owners, [1, 1], [5000, 0, 10, 10]), owners);
  t.equal(settle(owners, [1, 1], [5000, 300, 150, 150]), owners);
  t.same(settle(owners, [1, 1], [5000, 900, 10, 10]), [1, 2, 2, 2]);
  t.same(settle(owners, [1, 1], [1000, 1000, 30, 30]), [2, 1, 2, 2], 'two hot shards separate');
});

test('balance: a hot shard in one group does not keep another from being relieved', async (t) => {
  const end = settle([1, 2, 2, 2, 2], [1, 1, 1, 1], [3000, 500, 500, 500, 500]);
  t.same(end, [1, 3, 4, 2, 2]);
});
