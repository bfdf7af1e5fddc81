/**
 * Runs a few seeds of every scenario, and checks that each catches one injected bug. The larger
 * batches that reach the rare states are in separate files.
 */
import { t as file, test } from 'tap';
import { SCENARIOS, simulate } from '../../../src/tools/sim/index.js';
import { HAS_REPEATS } from '../../repeats.js';

file.setTimeout(0);

const DURATION_MICROS = 5_000_000;

/** How many seeds are run, and a bug that one of the first twenty sees. */
const BATCHES: Readonly<Record<string, readonly [seeds: number, bug: string]>> = {
  'exactly-once': [30, 'adds-twice'],
  mapreduce: [15, 'reports-before-rename'],
  pipeline: [30, 'acknowledges-early'],
  raft: [10, 'A3-vote-before-disk'],
  kv: [8, 'F7-sessions-not-saved'],
  redis: [6, 'I4-numbered-executed-again'],
  shards: [2, 'J2-early-copy'],
  servers: [4, 'D13-old-disk-serves'],
  remote: [6, 'keeps-silent-server'],
  entries: [4, 'watch-repeats-change'],
};

for (const scenario of SCENARIOS) {
  const [seeds, bug] = BATCHES[scenario.name] ?? [0, 'none'];
  const run = (seed: number, more = {}) =>
    simulate({ scenario, seed, durationMicros: DURATION_MICROS, ...more });

  test(`${scenario.name}: ${seeds} seeds keep every invariant under all faults`, (t) => {
    t.ok(seeds > 0, 'it has a batch');
    for (let seed = 1; seed <= seeds; seed++) t.same(run(seed).violations, [], `SEED=${seed}`);
    t.end();
  });

  // In the system suite, `all-bugs.system.test.ts` injects bugs into every scenario.
  if (!HAS_REPEATS) continue;
  test(`${scenario.name}: an injected bug is caught (${bug})`, (t) => {
    let seed = 1;
    while (run(seed, { bug }).violations.length === 0 && seed < 20) seed++;
    t.ok(seed < 20, `by seed ${seed}`);
    t.end();
  });
}
