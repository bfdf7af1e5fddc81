/** A limit that no seed reads while it is small only looks tested. */
import { t as file, test } from 'tap';
import { Choices } from '../../../src/tools/sim/choices.js';
import { simulate } from '../../../src/tools/sim/index.js';
import { smallLimits } from '../../../src/tools/sim/small-limits.js';
import { findLimits } from '../../machines/find-limits.js';

file.setTimeout(0);

/** A few hundred seeds usually suffice. */
const SEEDS_MAX = 3000;
/** Scenarios pass their own small values for these limits. */
const OVERRIDDEN = ['logCache.chunkBytes', 'redis.chunkBytes', 'redis.storeBytes'];
/** Short runs do not reach these limits, so each has a quick test instead. */
const UNREACHED = ['kv.lockAllowanceBytes', 'redis.runShards', 'topology.removedServers'];
const EXEMPT = [...OVERRIDDEN, ...UNREACHED];

const isOfRepair = (name: string) => name.startsWith('repair.');
const SEARCHES = [
  // The swarm has no durable hosts. The simulations in `test/services/durable` have them.
  ['the swarm', {}, (name: string) => !name.startsWith('durable.') && !isOfRepair(name)],
  ['raft-bad-files', { scenario: 'raft-bad-files' }, isOfRepair],
] as const;

for (const [title, options, isExpected] of SEARCHES) {
  test(`some seed of ${title} reads each of its limits while it is small`, async (t) => {
    const expected = findLimits().declared.filter((it) => isExpected(it) && !EXEMPT.includes(it));
    const unread = new Set(expected.map((name) => `limit.${name}`));
    for (let seed = 1; seed <= SEEDS_MAX && unread.size > 0; seed++) {
      if (smallLimits(seed, new Choices()) === undefined) continue;
      const { violations } = simulate({
        ...options,
        seed,
        durationMicros: 5_000_000,
        watch: ({ kernel }) => {
          kernel.choices.watcher = ({ source }) => unread.delete(source);
        },
      });
      t.same(violations, [], `SEED=${seed}`);
    }
    t.same([...unread], []);
  });
}
