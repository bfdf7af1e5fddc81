/**
 * Fails if an injected bug escapes, as `conclave sim --bug all` does. To save time, each bug first
 * runs with its seed in `bug-seeds.json`. `UPDATE=1` rewrites that file after a scenario changes.
 * The system suite checks a quarter of the bugs (`rotation.ts`) outside of `SLOW_SCENARIOS`, and
 * the extended suite checks all.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { t as file, test } from 'tap';
import type { SeedTask } from '../../../src/tools/cli/run-seed.js';
import { BUG_SEEDS } from '../../../src/tools/cli/seed-runs.js';
import { isExpected } from '../../../src/tools/cli/sim-bugs.js';
import runSeed from '../../../src/tools/cli/sim-worker.js';
import { LABS, SCENARIOS, simulate, usualNodes } from '../../../src/tools/sim-api/index.js';
import { HAS_REPEATS } from '../../repeats.js';
import { rotation } from '../../rotation.js';

file.setTimeout(0);

const FILE = new URL('../../../../test/tools/sim/bug-seeds.json', import.meta.url);
const SEEDS = Array.from({ length: BUG_SEEDS.last }, (_, at) => at + 1);
const IS_UPDATE = process.env['UPDATE'] === '1';
const SLOW_SCENARIOS = ['entries', 'servers', 'shards'];
const HAS_ALL = HAS_REPEATS || IS_UPDATE;
const isChecked = HAS_ALL ? () => true : rotation(file, 4);
/** The bugs that seed 1 does not catch. */
const known: Record<string, number | undefined> = JSON.parse(readFileSync(FILE, 'utf8'));
const found: Record<string, number> = {};
const inherited = new Set(SCENARIOS.flatMap(({ bugs }) => Object.keys(bugs)));

/** The command runs each failing seed twice, to check that the failure is deterministic. */
function failureOf(task: SeedTask) {
  if (HAS_REPEATS) return runSeed(task).result.failure;
  try {
    const nodes = usualNodes(task.scenario, task.seed);
    const { scenario, seed, bug, durationMicros } = task;
    return simulate({ scenario, seed, bug, durationMicros, nodes, crc: crc32 }).violations[0];
  } catch {
    // An injected bug can make a run throw. The command reports that as a failure of its own kind.
    return runSeed(task).result.failure;
  }
}

for (const scenario of [...SCENARIOS, ...LABS]) {
  const { name, bugs, caughtBy } = scenario;
  if (SLOW_SCENARIOS.includes(name) && !HAS_ALL) continue;
  for (const bug of Object.keys(bugs).filter((_, at) => isChecked(at))) {
    if (LABS.includes(scenario) && inherited.has(bug)) continue;
    test(`${name}: the injected bug '${bug}' is caught`, async (t) => {
      const id = `${name} ${bug}`;
      const seed = [...new Set([known[id] ?? 1, ...SEEDS])].find((seed) => {
        const task = { scenario: name, bug, seed, nodes: undefined, durationMicros: 30_000_000 };
        const failure = failureOf(task);
        return failure !== undefined && isExpected(failure.invariant, caughtBy?.[bug] ?? []);
      });
      t.ok(seed, `within ${SEEDS.length} seeds`);
      if (seed !== undefined && seed > 1) found[id] = seed;
      if (seed !== undefined && seed !== (known[id] ?? 1) && !IS_UPDATE) {
        file.comment(`note: a slow search was needed. Set "${id}": ${seed} in bug-seeds.json.`);
      }
    });
  }
}

if (IS_UPDATE) {
  file.teardown(() => writeFileSync(FILE, `${JSON.stringify(found, null, 2)}\n`));
}
