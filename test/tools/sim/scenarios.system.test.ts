/**
 * Checks that the system suite runs seeds of every scenario, and that each catches an injected bug.
 * Most scenarios have their own file, with enough seeds to reach their rare states.
 */
import { readFileSync } from 'node:fs';
import { t as file } from 'tap';
import { SCENARIOS, simulate } from '../../../src/tools/sim-api/index.js';
import { scaledTest, seedsFrom, test } from '../../repeats.js';

file.setTimeout(0);

const DURATION_MICROS = 5_000_000;

/** The number of seeds to run here or the file that runs them, and a bug that is easy to find. */
const BATCHES: Readonly<Record<string, readonly [seedsOrFile: number | string, bug: string]>> = {
  'exactly-once': ['simulate', 'adds-twice'],
  mapreduce: ['mapreduce', 'reports-before-rename'],
  raft: ['raft', 'A3-vote-before-disk'],
  kv: ['kv', 'F7-sessions-not-saved'],
  redis: ['redis', 'I4-numbered-executed-again'],
  shards: [2, 'J2-early-copy'],
  servers: [4, 'D13-old-disk-serves'],
  remote: ['remote', 'keeps-silent-server'],
  entries: ['entries', 'watch-repeats-change'],
};

for (const scenario of SCENARIOS) {
  const [seeds, bug] = BATCHES[scenario.name] ?? [0, 'none'];
  const run = (seed: number, more = {}) =>
    simulate({ scenario, seed, durationMicros: DURATION_MICROS, ...more });

  if (typeof seeds === 'string') {
    test(`${scenario.name}: ${seeds}.system.test.ts runs its seeds`, async (t) => {
      const source = readFileSync(new URL(`${seeds}.system.test.js`, import.meta.url), 'utf8');
      t.match(source, `'${scenario.name}'`);
    });
  } else {
    scaledTest(`${scenario.name}: its seeds keep every invariant under all faults`, async (t) => {
      t.ok(seeds > 0, 'it has a batch');
      for (const seed of seedsFrom(1, { system: Math.ceil(seeds / 2), extended: seeds })) {
        t.same(run(seed).violations, [], `SEED=${seed}`);
      }
    });
  }

  // In the extended suite, `all-bugs.system.test.ts` injects every bug.
  test(`${scenario.name}: an injected bug is caught (${bug})`, (t) => {
    let seed = 1;
    while (run(seed, { bug }).violations.length === 0 && seed < 20) seed++;
    t.ok(seed < 20, `by seed ${seed}`);
    t.end();
  });
}
