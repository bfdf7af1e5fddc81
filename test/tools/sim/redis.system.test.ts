import { t as file } from 'tap';
import { scriptEngine } from '../../../src/services/redis/script-engine.js';
import { redisWithScripts } from '../../../src/tools/scenarios/redis/redis.js';
import type { Violation } from '../../../src/tools/sim/kernel.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { scaledTest, test } from '../../repeats.js';
import { checkSample, checkSeeds, firstViolation, recordedFirst } from './seed-batch.js';

file.setTimeout(0);

const SEEDS = 16;

/** The rare states that these seeds must reach. */
const REACHED = [
  'redis: expired key read',
  'redis: numbered command sent again',
  'redis: transaction of watched keys',
  'redis: transaction refused, a watched key had changed',
  'redis: large value written',
  'redis: large value written in parts',
  'redis: transaction that watches a deleted key executed',
  'redis: transaction that watches a deleted key refused',
  'port: process died',
  'port: INCRBY unknown',
  'port: INCRBY never',
  'port: numbered command sent again',
  'port: EXEC of what was watched: refused',
  'port: replies drained',
  'port: read to the end',
  'port: all shards scanned',
  'port: all messages received',
  'port.moves',
];

function run(seed: number, bug?: string) {
  const nodes = [3, 5, 1][seed % 3] as number;
  return simulate({ scenario: 'redis', seed, nodes, durationMicros: 5_000_000, bug });
}

scaledTest('redis: reads, transactions, expiry and sessions are correct under all faults', (t) => {
  checkSample(t, { seeds: SEEDS, sample: [2, 3, 7, 9], run, reached: REACHED });
  t.end();
});

test('redis: a message is not written to a subscriber whose connection has ended', (t) => {
  t.same(simulate({ scenario: 'redis', seed: 17, nodes: 5 }).violations, []);
  t.end();
});

test('redis: clients detect duplicated, wrongly refused and unanswered commands', (t) => {
  const canaries = [
    ['P8-not-numbered', /\.S1[45]$/, 1],
    ['P5-unknown-is-definite', /\.S1[45]$/, 9],
    ['P4-all-given-up', /\.L8$/, 9],
  ] as const;
  for (const [bug, invariant, recorded] of canaries) {
    const { seed, violation } = firstViolation(recordedFirst(recorded, 20), (it) => run(it, bug));
    t.match(violation, { invariant }, `${bug}, seed ${seed}`);
  }
  t.end();
});

test('redis: clients detect a repeated session command and an ignored WATCH', (t) => {
  const found = (bug: string) => [1, 6].flatMap((seed) => run(seed, bug).violations);
  t.match(found('I4-numbered-executed-again')[0], { detail: /^S15|repeated an INCR/ });
  t.match(found('I15-watch-not-judged')[0], { detail: /accounts|EXEC ran/ });
  t.end();
});

test('redis: clients notice an unwatched deletion and a corrupted large value', (t) => {
  const bugs = {
    'I15-deletion-not-watched': /EXEC ran/,
    'value-part-misplaced': /as it was written/,
  };
  for (const [bug, detail] of Object.entries(bugs)) {
    let found: Violation | undefined;
    for (let seed = 1; found === undefined && seed <= 30; seed++)
      [found] = run(seed, bug).violations;
    t.match(found, { detail }, bug);
  }
  t.end();
});

test('redis: scripts are atomic, linearizable and the same on all replicas', (t) => {
  const options = { scenario: redisWithScripts(scriptEngine), durationMicros: 5_000_000 };
  checkSeeds(t, {
    seeds: Number(process.env['SCRIPT_SEEDS'] ?? 8),
    run: (seed) => simulate({ ...options, seed }),
    reached: ['redis: transfer by a script'],
  });
  let found: Violation | undefined;
  for (let seed = 1; found === undefined && seed <= 10; seed++) {
    [found] = simulate({ ...options, seed, bug: 'script-seeded-by-replica' }).violations;
  }
  t.match(found, { invariant: 'redis.S19' });
  t.end();
});
