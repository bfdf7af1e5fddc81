import { t as file } from 'tap';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { scaledTest, test } from '../../repeats.js';
import { checkSample, recordedFirst } from './seed-batch.js';

/** Simulations always end, so a busy machine needs no timeout. */
file.setTimeout(0);

const SEEDS = 60;
const DURATION_MICROS = 6_000_000;

/** The rare states that these seeds must reach. */
const REACHED = [
  'a clock was set by hours',
  'clocks made a small step',
  'outcome expired',
  'a sleeping leader was cut off',
  'a free lock was reserved for a waiter',
  'a lock was granted from its queue',
  'the waiter of a lock expired',
  'a snapshot restored over several turns',
  'duplicate not executed again',
  'duplicate not executed after a snapshot',
  'lock acquired',
  'lock held by another',
  'maybe',
  'outcome timeout',
  'reads waited for the state',
  'a leader stepped down with pending requests',
];

function run(seed: number, bug?: string) {
  const nodes = [3, 5, 1][seed % 3] as number;
  return simulate({ scenario: 'kv', seed, nodes, durationMicros: DURATION_MICROS, bug });
}

scaledTest('kv: operations are linearizable and take effect once under all faults', (t) => {
  const reached = REACHED.map((what) => `kv: ${what}`);
  checkSample(t, { seeds: SEEDS, sample: [1, 2, 4, 6, 7, 21, 27, 29, 42, 47, 48], run, reached });
  t.end();
});

test('kv: a paused candidate that wins an old term breaks no lease', (t) => {
  t.same(simulate({ scenario: 'kv', seed: 973, nodes: 5 }).violations, []);
  t.end();
});

test('kv: a client that renumbers its retries is caught', (t) => {
  const seeds = [4, 6, 11, 18];
  const found = seeds.flatMap((seed) => run(seed, 'I3-new-number-each-time').violations);
  t.match(found[0]?.invariant, /^(kv|final)\.S1[35]$/);
  t.end();
});

test('kv: each injected bug that ends a TTL early is caught (S95)', (t) => {
  const seeds = { 'I7-wrong-clock-counts': 2, 'lock-ends-early': 1, 'clock-without-majority': 8 };
  for (const [bug, recorded] of Object.entries(seeds)) {
    const isCaughtBy = (seed: number): boolean => {
      const { violations } = simulate({ scenario: 'kv', seed, nodes: 3, bug });
      return violations[0]?.invariant === 'time.S95';
    };
    t.ok(recordedFirst(recorded, 200).some(isCaughtBy), bug);
  }
  t.end();
});

const CLIENT_VISIBLE_BUGS = {
  'lease-ignores-drift': /^probe read .* which already held/,
  'lease-survives-transfer': /^probe read .* which already held/,
  'lease-valid-after-sleep': /^probe read .* which already held/,
  'woken-follower-votes': /^probe read .* which already held/,
  'expired-command-resent': /took effect 2 times/,
  'idle-session-reused': /got 'expired'/,
  'idle-step-not-recorded': /was granted again/,
  'downtime-not-counted': /was still held/,
};

test('kv: the fault schedules expose lease, session and clock bugs to a client', (t) => {
  for (const [bug, detail] of Object.entries(CLIENT_VISIBLE_BUGS)) {
    let found: string | undefined;
    for (let seed = 1; !detail.test(found ?? '') && seed <= 60; seed++) {
      found = run(seed, bug).violations[0]?.detail;
    }
    t.match(found, detail, bug);
  }
  t.end();
});

test('kv: a seed repeats its histories, which record the clients’ replies', (t) => {
  const options = { seed: 7, nodes: 3, durationMicros: 2_000_000 };
  const one = simulate({ scenario: 'kv', ...options });
  const two = simulate({ scenario: 'kv', ...options });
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
