/** A system of actors on a cluster keeps serving during a rolling upgrade. */
import { rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { CLUSTER_VERSION } from '../../actors/cluster-version.js';
import * as current from '../../src/services/system/index.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { projectWith } from '../tools/cli/user-project.js';
import { until } from '../until.js';
import { importPrevious, PREVIOUS, previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

const FILES = {
  'step.mjs': 'export const STEP = 1;',
  'system.mjs': `import { defineSystem } from 'conclave/system';
    import { assign, createMachine } from 'xstate';
    import { STEP } from './step.mjs';
    const add = { actions: assign({ count: ({ context }) => context.count + STEP }) };
    const machine = createMachine({ context: { count: 0 }, on: { add } });
    export default defineSystem({ actors: {}, families: { counter: { machine, persist: true } } });`,
};
const FOREVER = { timeoutMs: Infinity };

type Release = 'old' | 'new';

/** Returns a function that starts the same module, in a project that has the release installed. */
async function starterOf(t: Test) {
  const projects = { old: projectWith(t, FILES), new: projectWith(t, FILES) };
  const installed = join(projects.old, 'node_modules/conclave');
  rmSync(installed);
  symlinkSync(previousRelease('..'), installed);
  const old = await importPrevious<typeof current>('src/services/system/index.js');
  return async (release: Release, options: Partial<current.SystemOptions>) => {
    const module = join(projects[release], 'system.mjs');
    const system = await { old, new: current }[release].startSystem({ module, ...options });
    t.teardown(() => system.close({ drainMs: 0 }));
    return system;
  };
}

/** Increments the counter, and returns its new value. */
async function increment({ families }: current.RunningSystem): Promise<number | undefined> {
  const counter = families['counter']?.get('1');
  await counter?.send({ type: 'add' }, FOREVER);
  return (await counter?.getSnapshot(FOREVER))?.context.count;
}

test('upgrade: a system serves throughout, and its backups allow a rollback', {
  skip,
}, async (t) => {
  const root = t.testdir();
  const startModule = await starterOf(t);
  const ports = await freePorts(3);
  const start = (release: Release, at: number) => {
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    const peerPort = ports[at] as number;
    return startModule(release, { join: addresses, peerPort, dataDir: join(root, `${at}`) });
  };
  const servers = await Promise.all(ports.map((_, at) => start('old', at)));
  let count = 0;
  const replace = async (release: Release, at: number) => {
    await servers[at]?.close();
    servers[at] = await start(release, at);
    for (const server of servers) t.equal(await increment(server), ++count);
    return servers[at];
  };
  const first = await replace('new', 0);
  await replace('new', 1);
  // The last old server hands the actors over, if it has them.
  await replace('old', 2);
  t.equal(first.actorSystem.clusterVersion, PREVIOUS.clusterVersion, 'also for the actors');
  await first.backup(join(root, 'backup'), FOREVER);
  const restored = await startModule('old', { dataDir: join(root, 'backup') });
  t.equal(await increment(restored), count + 1, 'the old release opens this backup');

  await replace('new', 2);
  await until(() => servers.every((it) => it.actorSystem.clusterVersion === CLUSTER_VERSION));
  for (const server of servers) t.equal(await increment(server), ++count);
  if (CLUSTER_VERSION === PREVIOUS.clusterVersion) return;
  await first.backup(join(root, 'later'), FOREVER);
  await t.rejects(startModule('old', { dataDir: join(root, 'later') }), { code: 'DATA_VERSION' });
});
