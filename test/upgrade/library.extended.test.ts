/** Programs that embed the store, of which some still run the previous release. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { t as file, type Test, test } from 'tap';
import type { KvStore, StoreOptions } from '../../src/index.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { conclave } from '../tools/cli/child.js';
import { until } from '../until.js';
import { previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

const NAMES = ['a', 'b', 'c', 'd'];

/** Prints the log of a store. The old release leaks timers if its start is aborted in process. */
const PROGRAM = `
  const { startStore } = await import(process.argv[1]);
  await startStore({ ...JSON.parse(process.argv[2]), onEvent: (it) => console.log(it.message) });
`;

type Release = 'old' | 'new';

function moduleOf(release: Release): string {
  if (release === 'old') return pathToFileURL(previousRelease('src/index.js')).href;
  return new URL('../../src/entry/lazy.js', import.meta.url).href;
}

/** Returns functions that start a server, and the log lines of all servers. */
async function serversOf(t: Test) {
  const ports = await freePorts(NAMES.length);
  const folder = t.testdir();
  const log: string[] = [];
  const optionsOf = (name: string): StoreOptions => ({
    join: ports.slice(0, 3).map((port) => `127.0.0.1:${port}`),
    name,
    peerPort: ports[NAMES.indexOf(name)] as number,
    dataDir: join(folder, name),
    options: { leaseReads: true },
    onEvent: (event) => event.type === 'log' && log.push(`${name}: ${event.message}`),
  });
  const start = async (release: Release, name: string): Promise<KvStore> => {
    const store = await (await import(moduleOf(release))).startStore(optionsOf(name));
    t.teardown(() => store.close());
    return store;
  };
  /** Starts a server that cannot join, and kills it once it has logged the reason. */
  const refused = async (release: Release, name: string, reason: RegExp): Promise<void> => {
    const { stdout } = await conclave([JSON.stringify(optionsOf(name))], {
      runtime: [process.execPath, '--input-type=module', '-e', PROGRAM],
      entry: moduleOf(release),
      onStdout: (text, kill) => reason.test(text) && kill('SIGKILL'),
    });
    t.match(stdout, reason);
  };
  return { start, refused, log };
}

async function lead(store: KvStore, name: string): Promise<void> {
  const node = store.nodes.find((it) => it.startsWith('g1') && it.endsWith(`@${name}`)) ?? '';
  await untilDone(() => store.admin().transfer(1, node));
}

/** Repeats a command that is refused while a server is still connecting. */
function untilDone(command: () => Promise<void>): Promise<void> {
  return until(() =>
    command().then(
      () => true,
      () => false,
    ),
  );
}

test('upgrade: stores of two releases share keys and locks', { skip }, async (t) => {
  const { start, refused, log } = await serversOf(t);
  let [a, b, c] = await Promise.all([start('old', 'a'), start('old', 'b'), start('old', 'c')]);
  await a.close();
  a = await start('new', 'a');
  t.equal((await a.admin().status()).clusterVersion, 1);

  await lead(a, 'b');
  const held = await b.clerk().lock('lock').acquire({ ttlMs: 600_000 });
  await t.rejects(a.clerk().lock('lock').acquire({ timeoutMs: 200 }), { code: 'TIMEOUT' });
  const waiting = a.clerk().lock('lock').acquire();
  await held.release();
  t.ok((await waiting).token > held.token, 'a new waiter gets a lock from an old leader');

  const notYet = { code: 'REFUSED', message: /on every server: upgrade them first/ };
  await t.rejects(a.clerk().put('k', 'v', { ttlMs: 1 }), notYet);
  await t.rejects(a.clerk().atomic({ deletes: ['k'] }), notYet);
  await t.rejects(a.clerk().keepAlive('k', 'v'), notYet);
  await t.rejects(a.clerk().getEntry('k'), notYet);
  await t.rejects(a.clerk().list().next(), notYet);
  await t.rejects(a.clerk().watch().next(), notYet);
  const tagged = ['{t}old', 'x{t}new'] as const;
  await b.clerk().put(tagged[0], 'from an old client');

  const backup = join(t.testdirName, 'backup');
  await t.rejects(a.backup(backup), { code: 'REFUSED', message: /recover --data DIR --output/ });

  await lead(a, 'a');
  const value = 'x'.repeat(1024 * 1024);
  await a.clerk().put('large', value);
  const reads = await Promise.all(Array.from({ length: 12 }, () => b.clerk().get('large')));
  t.ok(
    reads.every((it) => it === value),
    'an old client gets every result of a large reply',
  );

  await lead(a, 'a');
  const reader = a.clerk();
  await reader.get('large');
  const leader = a.nodes.find((it) => /^g1.*@a$/.test(it)) ?? '';
  for (const peer of ['@b', '@c']) a.network.cut(leader, peer);
  const isolated = reader.get('large', { timeoutMs: 300 });
  await t.rejects(isolated, { code: 'TIMEOUT' }, 'an isolated leader has no lease at version 1');
  a.network.heal();

  await refused('new', 'd', /finish the cluster's upgrade first/);
  await c.close();
  await t.rejects(a.admin().finishUpgrade(['c']), { code: 'REFUSED', message: /b \(release 0.1/ });
  await b.close();
  b = await start('new', 'b');
  await t.rejects(a.admin().finishUpgrade(), { code: 'REFUSED', message: /c \(unreachable\)/ });
  await t.rejects(a.admin().finishUpgrade(['x']), { code: 'USAGE' });
  await untilDone(() => a.admin().finishUpgrade(['c']));
  await b.clerk().put('after', 'upgrade');
  t.equal((await b.admin().status()).clusterVersion, 6, 'the other server follows');
  t.ok(log.some((it) => /^b: the cluster version is now 6/.test(it)));
  await b.clerk().atomic({ puts: [{ key: tagged[1], value: 'v' }] });
  const entries = await b.clerk().getEntries(tagged);
  t.match(entries, [{ value: 'from an old client' }, { value: 'v' }]);

  await refused('old', 'c', /upgraded to version 6: upgrade this server to release/);
  c = await start('new', 'c');
  await lead(c, 'c');
  t.equal(await c.clerk().get('after'), 'upgrade', 'a skipped server returns once it is upgraded');
  t.strictSame(await c.clerk().getEntries(tagged), entries, 'with the same revisions');
});
