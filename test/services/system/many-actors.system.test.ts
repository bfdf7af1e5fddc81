/** Systems with thousands of named actors on shared threads. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { actorPath } from '../../../src/runtime/storage/directory/actor-path.js';
import { startSystem } from '../../../src/services/system/index.js';
import { repeatTest, test } from '../../repeats.js';
import { projectWith } from '../../tools/cli/user-project.js';

const forever = { timeoutMs: Infinity };

/** Starts a family and `count` named actors, of which `stored` are persistent. */
async function start(t: Test, count: number, stored: number) {
  const folder = projectWith(t, {
    'many.js': `import { defineSystem } from 'conclave/system';
      import { createMachine } from 'xstate';
      const machine = createMachine({ initial: 'a', states: { a: { on: { go: 'b' } }, b: {} } });
      const entryAt = (_, at) => ['n' + at, { machine, persist: at < ${stored} }];
      const actors = Object.fromEntries(Array.from({ length: ${count} }, entryAt));
      export default defineSystem({ actors, families: { family: { machine, persist: false } } });`,
  });
  const dataDir = join(folder, 'data');
  const module = join(folder, 'many.js');
  const system = await startSystem({ module, dataDir, threads: 2, shareThreads: true });
  t.teardown(() => system.close());
  return { system, dataDir };
}

test('shareThreads: only a persistent actor has a log, and its first file is small', async (t) => {
  const { dataDir } = await start(t, 10, 3);
  const sizesOf = (actor: string): number[] => {
    const directory = actorPath(dataDir, actor);
    const logs = readdirSync(directory).filter((name) => name.endsWith('.log'));
    return logs.map((name) => statSync(join(directory, name)).size);
  };
  t.same(['n0', 'n9', 'family partition 1'].map(sizesOf), [[16 * 1024], [], []]);
});

test('shareThreads: over 4,000 named actors and partitions are refused', async (t) => {
  const message = /has 4001 named actors and partitions.*make similar actors one family/;
  await t.rejects(start(t, 3997, 0), { code: 'USAGE', message });
});

repeatTest('shareThreads: 4,000 named actors and partitions run, and restart', async (t) => {
  const { system } = await start(t, 3996, 100);
  const actors = Object.values(system.actors);
  await Promise.all(actors.map((actor) => actor.send({ type: 'go' }, forever)));
  await system.restart('n0');
  const snapshots = await Promise.all(actors.map((actor) => actor.getSnapshot(forever)));
  t.equal(snapshots.filter(({ value }) => value === 'b').length, 3996);
});
