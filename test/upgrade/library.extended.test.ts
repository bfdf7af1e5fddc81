/** Programs that embed the store, of which some still run the previous release. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { t as file, type Test, test } from 'tap';
import { CLUSTER_VERSION } from '../../actors/cluster-version.js';
import type { KvStore, ReplicatedMachine, StoreOptions } from '../../src/index.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { conclave } from '../tools/cli/child.js';
import { until } from '../until.js';
import { importPrevious, PREVIOUS, previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

const NAMES = ['a', 'b', 'c', 'd'];

/** Prints the log of a store. */
const PROGRAM = `
  const { startStore } = await import(process.argv[1]);
  await startStore({ ...JSON.parse(process.argv[2]), onEvent: (it) => console.log(it.message) });
`;

type Release = 'old' | 'new';

function moduleOf(release: Release): string {
  if (release === 'old') return pathToFileURL(previousRelease('src/entry/lazy.js')).href;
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

test('upgrade: two releases share keys and locks, and skip a lost server', { skip }, async (t) => {
  const { start, refused, log } = await serversOf(t);
  let [a, b, c] = await Promise.all([start('old', 'a'), start('old', 'b'), start('old', 'c')]);
  await a.close();
  a = await start('new', 'a');
  t.equal((await a.admin().status()).clusterVersion, PREVIOUS.clusterVersion);

  await lead(a, 'b');
  const held = await b.clerk().lock('lock').acquire({ ttlMs: 600_000 });
  await t.rejects(a.clerk().lock('lock').acquire({ timeoutMs: 200 }), { code: 'TIMEOUT' });
  const waiting = a.clerk().lock('lock').acquire();
  await held.release();
  t.ok((await waiting).token > held.token, 'a new waiter gets a lock from an old leader');

  await lead(a, 'a');
  await b.clerk().put('key', 'from an old server');
  const entry = await b.clerk().getEntry('key');
  const [from, dataDir] = [join(t.testdirName, 'backup'), join(t.testdirName, 'restored')];
  await a.backup(from);
  const old = await importPrevious();
  await old.restore({ from, dataDir });
  await using restored = await old.startStore({ dataDir, replicas: 1 });
  t.equal(await restored.clerk().get('key'), entry?.value, 'the old release restores this backup');

  if (CLUSTER_VERSION === PREVIOUS.clusterVersion) return;
  await refused('new', 'd', /finish the cluster's upgrade first/);
  await c.close();
  await t.rejects(a.admin().finishUpgrade(['c']), { code: 'REFUSED', message: /b \(release/ });
  await b.close();
  b = await start('new', 'b');
  await t.rejects(a.admin().finishUpgrade(), { code: 'REFUSED', message: /c \(unreachable\)/ });
  await t.rejects(a.admin().finishUpgrade(['x']), { code: 'USAGE' });
  await untilDone(() => a.admin().finishUpgrade(['c']));
  await b.clerk().put('after', 'upgrade');
  const announcement = `b: the cluster version is now ${CLUSTER_VERSION}`;
  await until(() => log.some((line) => line.startsWith(announcement)));
  t.equal((await b.admin().status()).clusterVersion, CLUSTER_VERSION, 'the other server follows');

  await refused('old', 'c', /upgraded to version \d+: upgrade this server to release/);
  c = await start('new', 'c');
  await lead(c, 'c');
  t.equal(await c.clerk().get('after'), 'upgrade', 'a skipped server returns once it is upgraded');
  t.strictSame(await c.clerk().getEntry('key'), entry, 'with the same revisions');
});

test('upgrade: a state machine with an import upgrades one server at a time', {
  skip,
}, async (t) => {
  const folder = t.testdir({
    'id.mjs': 'export const idOf = (item) => item ?? crypto.randomUUID();',
    'list.mjs': `import { idOf } from './id.mjs';
      export default class {
        list = [];
        apply(item) { return this.list[this.list.push(idOf(item)) - 1]; }
        read() { return this.list; }
        snapshot() { return this.list; }
        restore(list) { this.list = list; }
      }`,
  });
  const ports = await freePorts(3);
  const start = async (release: Release, at: number): Promise<ReplicatedMachine> => {
    const machine = await (await import(moduleOf(release))).startReplicated({
      stateMachine: join(folder, 'list.mjs'),
      join: ports.map((port) => `127.0.0.1:${port}`),
      peerPort: ports[at],
      dataDir: join(folder, `${at}`),
      // Each start then replays the whole log.
      maxRaftState: -1,
    });
    t.teardown(() => machine.close());
    return machine;
  };
  const servers = await Promise.all(ports.map((_, at) => start('old', at)));
  const expected: unknown[] = [];
  for (const at of ports.keys()) {
    for (const server of servers) expected.push(await server.submit(expected.length));
    await servers[at]?.close();
    servers[at] = await start('new', at);
  }
  t.same(expected, [...expected.keys()], 'the replicas of both releases understand each operation');
  const [first] = servers as [ReplicatedMachine];
  await until(async () => (await first.admin().status()).clusterVersion === CLUSTER_VERSION);
  expected.push(await first.submit(null));
  await first.kill(first.leader());
  t.same(await first.read(), expected, 'a random id survives a failover');
});
