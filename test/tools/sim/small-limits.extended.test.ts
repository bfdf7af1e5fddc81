/**
 * A limit that no seed reads while it is small only looks tested. To save time, the seeds in
 * `limit-seeds.json` run first, and a search finds the rest. `UPDATE=1` rewrites that file.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { t as file, test } from 'tap';
import { Choices } from '../../../src/tools/sim/choices.js';
import { smallLimits } from '../../../src/tools/sim/small-limits.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import { findLimits } from '../../machines/find-limits.js';

file.setTimeout(0);

const FILE = new URL('../../../../test/tools/sim/limit-seeds.json', import.meta.url);
const IS_UPDATE = process.env['UPDATE'] === '1';
/** A few hundred seeds usually suffice. */
const SEEDS = Array.from({ length: 3000 }, (_, at) => at + 1);
/** Scenarios pass their own small values for these limits. */
const OVERRIDDEN = [
  'logCache.chunkBytes',
  'logCache.recentBytes',
  'redis.chunkBytes',
  'redis.storeBytes',
];
/** Short runs do not reach these limits, so each has a quick test instead. */
const UNREACHED = ['kv.lockAllowanceBytes', 'redis.runShards', 'topology.removedServers'];
const EXEMPT = [...OVERRIDDEN, ...UNREACHED];

const isOfRepair = (name: string) => name.startsWith('repair.');
const isOfSystems = (name: string) => /^(families|links|rows)\./.test(name);
const isOfCluster = (name: string) => name.startsWith('system.');
const isOfSwarm = (name: string) =>
  !name.startsWith('durable.') && !isOfRepair(name) && !isOfSystems(name) && !isOfCluster(name);
const SEARCHES = [
  // The swarm has no durable hosts. The simulations in `test/services/durable` have them.
  ['the swarm', {}, isOfSwarm],
  ['raft-bad-files', { scenario: 'raft-bad-files' }, isOfRepair],
  ['links', { scenario: 'links' }, isOfSystems],
  ['replicated-system', { scenario: 'replicated-system' }, isOfCluster],
] as const;

/** The seed that has read each limit while it was small. */
const known: Record<string, number | undefined> = JSON.parse(readFileSync(FILE, 'utf8'));
const found = new Map<string, number>();

function isSmall(name: string, seed: number): boolean {
  return smallLimits(seed, new Choices())?.({ name, value: 2, small: [1, 1] }) === 1;
}

for (const [title, options, isExpected] of SEARCHES) {
  test(`some seed of ${title} reads each of its limits while it is small`, async (t) => {
    const expected = findLimits().declared.filter((it) => isExpected(it) && !EXEMPT.includes(it));
    const unread = () => expected.filter((name) => !found.has(name));
    const recorded = expected.flatMap((name) => known[name] ?? []);
    // A high seed is needed for a rare limit anyway, and may make lower seeds unnecessary.
    for (const seed of new Set([...recorded.sort((a, b) => b - a), ...SEEDS])) {
      if (!unread().some((name) => isSmall(name, seed))) continue;
      const sources = new Set<string>();
      const { violations } = simulate({
        ...options,
        seed,
        durationMicros: 5_000_000,
        watch: ({ kernel }) => {
          kernel.choices.watcher = ({ source }) => sources.add(source);
        },
      });
      t.same(violations, [], `SEED=${seed}`);
      for (const name of unread().filter((it) => sources.has(`limit.${it}`))) {
        found.set(name, seed);
        if (IS_UPDATE || recorded.includes(seed)) continue;
        file.comment(`note: a slow search was needed. Set "${name}": ${seed} in limit-seeds.json.`);
      }
    }
    t.same(unread(), []);
  });
}

if (IS_UPDATE) {
  file.teardown(() => {
    writeFileSync(FILE, `${JSON.stringify(Object.fromEntries([...found].sort()), null, 2)}\n`);
  });
}
