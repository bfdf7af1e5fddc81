import { t as file, test } from 'tap';
import { simulate } from '../../src/tools/sim/simulate.js';
import { checkSeeds } from './seed-batch.js';

/** Seeds end, however busy the machine is. */
file.setTimeout(0);

const SEEDS = 60;
const DURATION_MICROS = 6_000_000;

/** Rare states that this many seeds reach; a batch that does not has lost its power. */
const REACHED = [
  'a clock was set by hours',
  'a free lock was reserved for a waiter',
  'a lock was granted from its queue',
  'the waiter of a lock expired',
  'a snapshot restored over several turns',
  'copy not executed again',
  'copy not executed after a snapshot',
  'lock acquired',
  'lock held by another',
  'maybe',
  'outcome timeout',
  'reads waited for the state',
  'waiters ended with the office',
];

function run(seed: number, bug?: string) {
  const nodes = [3, 5, 1][seed % 3] as number;
  return simulate({ scenario: 'kv', seed, nodes, durationMicros: DURATION_MICROS, bug });
}

test('kv: clients see one copy, each command once, under all faults (S13-S16, S18, S19, L8)', (t) => {
  const reached = REACHED.map((what) => `kv: ${what}`);
  checkSeeds(t, { seeds: SEEDS, run, reached });
  t.end();
});

test('kv: who wakes up elected in a term that is over breaks no lease (S29)', (t) => {
  t.same(simulate({ scenario: 'kv', seed: 973, nodes: 5 }).violations, []);
  t.end();
});

test('kv: the canary: commands that are numbered anew take effect twice, and that is seen (I3)', (t) => {
  const seeds = [4, 6, 11, 18];
  const found = seeds.flatMap((seed) => run(seed, 'I3-new-number-each-time').violations);
  t.match(found[0]?.invariant, /^(kv|final)\.S1[35]$/);
  t.end();
});

test('kv: each injected bug that ends a TTL early is caught (S95)', (t) => {
  for (const bug of ['I7-wrong-clock-counts', 'lock-ends-early', 'clock-without-majority']) {
    const isCaughtBy = (seed: number): boolean => {
      const { violations } = simulate({ scenario: 'kv', seed, nodes: 3, bug });
      return violations[0]?.invariant === 'time.S95';
    };
    t.ok(Array.from({ length: 200 }, (_, at) => at + 1).some(isCaughtBy), bug);
  }
  t.end();
});

test('kv: kv-chaos is the same scenario, and its histories tell what the clients were told', (t) => {
  const options = { seed: 7, nodes: 3, durationMicros: 2_000_000 };
  const one = simulate({ scenario: 'kv', ...options });
  const two = simulate({ scenario: 'kv-chaos', ...options });
  t.equal(one.traceHash, two.traceHash);
  t.same(one.histories, two.histories);
  const { kv = [], 'versioned-kv': versioned = [] } = one.histories ?? {};
  const done = kv.length + versioned.length;
  t.ok(done > 0);
  t.ok(kv.every(({ op }) => ['get', 'put', 'append', 'delete'].includes(op)));
  t.ok(versioned.every(({ op }) => ['get', 'put-if'].includes(op)));
  for (const { call, return: end, result } of [...kv, ...versioned]) {
    t.equal(end === null, result === null);
    if (end !== null && end < call) t.fail('an answer before its call');
  }
  t.end();
});
