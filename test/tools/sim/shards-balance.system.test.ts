/** The guarantees of balancing by load, with the production thresholds. */
import { t as file } from 'tap';
import { HAS_REPEATS, isSelected, scaledTest, seedsFrom, test } from '../../repeats.js';
import { LoadedStore } from './loaded-store.js';

file.setTimeout(0);

const MILLI = 1000;

/** A store in which group 1 has all shards, unless `isSpread`. */
function start(
  options: { shards: number; weights: number[]; balanceMs: number; isSpread?: boolean },
  { seed = 1, replicas = 1 } = {},
): LoadedStore {
  const { shards, weights, balanceMs, isSpread = false } = options;
  const mover = { loadMicros: balanceMs * MILLI };
  const store = new LoadedStore({ seed, shards, weights, mover, replicas });
  const owners = Array.from(
    { length: shards },
    (_, at) => 1 + (isSpread ? at % weights.length : 0),
  );
  store.change({ type: 'set', configuration: { number: 1, owners, groups: store.groups } });
  return store;
}

/** 1,000 operations per second, in proportion to `shareOf`. */
function ratesOf(shards: number, shareOf: (shard: number) => number): readonly number[] {
  const shares = Array.from({ length: shards }, (_, shard) => shareOf(shard));
  const total = shares.reduce((sum, share) => sum + share, 0);
  return shares.map((share) => (1000 * share) / total);
}

const SHAPES = {
  even: () => 1,
  skewed: (shard: number) => 1 / (shard + 20),
  partial: (shard: number) => (shard % 8 === 0 ? 1 : 0),
};

const CASES = [
  { shards: 1024, weights: [1, 1], shape: 'even', balanceMs: 100 },
  { shards: 256, weights: [1, 1, 2], shape: 'skewed', balanceMs: 1000 },
  { shards: 1024, weights: [1, 1, 1, 1, 1, 1, 1, 1], shape: 'even', balanceMs: 300 },
  { shards: 1024, weights: [1, 1, 1], shape: 'skewed', balanceMs: 5000 },
  { shards: 1024, weights: [1, 3, 1], shape: 'partial', balanceMs: 300 },
  { shards: 16, weights: [1, 1, 1], shape: 'even', balanceMs: 100 },
] as const;

for (const [at, { shards, weights, shape, balanceMs }] of CASES.entries()) {
  for (const seed of isSelected(at, [1]) ? seedsFrom(1, { system: 1, extended: 2 }) : []) {
    const name = `${shards} shards, weights ${weights}, ${shape} load, seed ${seed}`;
    scaledTest(
      `balancing: no group ends 25% above the mean, and moves stop: ${name}`,
      async (t) => {
        const store = start({ shards, weights: [...weights], balanceMs }, { seed });
        store.rates = ratesOf(shards, SHAPES[shape]);
        // A decision needs three windows, each with 500 operations per unit of weight.
        const windowSeconds = weights.reduce((sum, it) => sum + it, 0) / 2;
        const decisionSeconds = 5 * Math.max(windowSeconds, balanceMs / 1000);
        const isBusy = () => {
          const wasMoving = store.controller.complete < store.controller.newest.number;
          return store.run(decisionSeconds) > 0 || wasMoving;
        };
        for (let rounds = 0; isBusy(); rounds++)
          if (rounds > 20) throw new Error('moves never stop');
        t.ok(store.peakLoad <= 1.25, `the peak is ${store.peakLoad.toFixed(2)} times the mean`);
        t.equal(store.run(HAS_REPEATS ? 120 : 30), 0, 'the steady load moves nothing more');
        store.rates = [];
        t.equal(store.run(30), 0, 'the end of the load moves nothing');
        t.same(store.sim.violations, []);
      },
    );
  }
}

const SMALL = { shards: 64, weights: [1, 1, 1], balanceMs: 300 };

test('balancing: an idle store, a trickle and a short burst move nothing', async (t) => {
  const store = start(SMALL);
  t.equal(store.run(20), 0, 'idle');
  store.rates = ratesOf(64, SHAPES.even).map((rate) => rate / 20);
  t.equal(store.run(120), 0, '50 operations per second');
  for (let bursts = 0; bursts < 4; bursts++) {
    store.rates = ratesOf(64, SHAPES.even).map((rate) => 10 * rate);
    const created = store.run(0.2);
    store.rates = [];
    t.equal(created + store.run(15), 0, 'a burst');
  }
});

test('balancing: a group just below the threshold keeps its shards, and one above it does not', async (t) => {
  const store = start({ ...SMALL, weights: [1, 1], isSpread: true });
  store.rates = ratesOf(64, (shard) => (shard % 2 === 0 ? 1.22 : 0.78));
  t.equal(store.run(200), 0);
  store.rates = ratesOf(64, (shard) => (shard % 2 === 0 ? 1.28 : 0.72));
  store.run(30);
  t.ok(store.peakLoad <= 1.25, `the peak is ${store.peakLoad.toFixed(2)} times the mean`);
});

test("balancing: an operator's move that stays below the threshold is not undone", async (t) => {
  const store = start({ ...SMALL, weights: [1, 1] });
  store.rates = ratesOf(64, SHAPES.even);
  while (store.run(0.1) === 0);
  // The operator's change comes before the balancer has checked the result of its own.
  const owners = Array.from({ length: 64 }, (_, shard) => (shard < 38 ? 1 : 2));
  const { newest } = store.controller;
  store.change({ type: 'set', configuration: { ...newest, number: newest.number + 1, owners } });
  store.run(30);
  t.same(store.controller.newest.owners, owners);
});

test('balancing: one hot shard moves nothing, with or without other load', async (t) => {
  const store = start({ ...SMALL, isSpread: true });
  for (const background of [0, 2]) {
    store.rates = ratesOf(64, (shard) => (shard === 0 ? 1000 : background));
    t.equal(store.run(20), 0);
  }
});

test('balancing: a balanced load that stops moves nothing, whenever it stops', async (t) => {
  const store = start({ ...SMALL, shards: 6, isSpread: true });
  for (let stops = 0; stops < 6; stops++) {
    store.rates = ratesOf(6, SHAPES.even).map((rate) => 4 * rate);
    const created = store.run(2 + stops / 20);
    store.rates = [];
    t.equal(created + store.run(stops % 2 === 0 ? 2 : 12), 0);
  }
});

test('balancing: a group that is down moves nothing, and balancing resumes later', async (t) => {
  const store = start({ ...SMALL, isSpread: true }, { replicas: 3 });
  const { sim, groups } = store;
  store.rates = ratesOf(64, SHAPES.even);
  store.run(6);
  for (const node of groups[1]?.servers ?? []) sim.kill(node);
  t.equal(store.run(10), 0, 'the other groups only seem overloaded');
  for (const node of groups[1]?.servers ?? []) sim.restart(node);
  t.equal(store.run(10), 0, 'the backlog and the new counters move nothing');
  store.rates = ratesOf(64, (shard) => (shard % 3 === 0 ? 1 : 0));
  for (const node of ['g0n0', 'g0n1', 'g0n2']) {
    sim.kill(node);
    store.run(1);
    sim.restart(node);
    store.run(1);
  }
  store.run(20);
  t.ok(store.peakLoad <= 1.25, `the peak is ${store.peakLoad.toFixed(2)} times the mean`);
});
