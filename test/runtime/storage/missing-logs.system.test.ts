/** A replica that has lost its log never votes: it is rebuilt, or the start fails. */

import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { RaftCluster, startServer, startStore } from '../../../src/entry/lazy.js';
import { agreeAfterPowerFailure } from '../../../src/store/replicas/power-failure-recovery.js';
import { isSelected, repeatTest, scaledTest, test } from '../../repeats.js';
import { ask, Fleet } from '../../store/bootstrap/fleet.js';
import { served } from '../../tools/cli/served.js';
import { until } from '../../until.js';
import { fingerprint } from './file-faults.js';

file.setTimeout(0);

const segmentsIn = (folder: string) =>
  readdirSync(folder)
    .filter((name) => name.endsWith('.log'))
    .sort()
    .map((name) => join(folder, name));

/** Each gets a replica's directory, and that of a replica which has missed the last writes. */
const LOSSES: Readonly<Record<string, (folder: string, stale: string) => void>> = {
  'its directory is deleted': (folder) => rmSync(folder, { recursive: true }),
  'its *.log files are deleted': (folder) => {
    for (const path of segmentsIn(folder)) rmSync(path);
  },
  'its newest segment is deleted': (folder) => rmSync(segmentsIn(folder).at(-1) as string),
  "it gets another replica's directory": (folder, stale) => {
    rmSync(folder, { recursive: true });
    cpSync(stale, folder, { recursive: true });
  },
  'its directory and the log ids are deleted, as at cluster version 3': (folder) => {
    rmSync(folder, { recursive: true });
    rmSync(join(folder, '../../log-ids'), { recursive: true, force: true });
    writeFileSync(join(folder, '../../conclave-data.json'), '{"version":3}');
  },
};

/** A stopped store in which only `n1` and `n2` have the last writes, in their second segment. */
async function storeWithStaleReplica(t: Test, options: { readonly fsync?: boolean } = {}) {
  const dataDir = join(t.testdir(), 'data');
  const store = await startStore({ dataDir, ...options });
  t.teardown(() => store.close());
  const clerk = store.clerk();
  await clerk.put('first', 'v');
  await store.kill('n3');
  for (const key of ['a', 'b']) await clerk.put(key, 'v'.repeat(600_000));
  const lease = await clerk.lock('job').acquire({ ttlMs: 60_000 });
  await lease.release();
  await clerk.put('paid', 'yes');
  await store.close();
  return { dataDir, token: lease.token, folder: (node: string) => join(dataDir, 'actors', node) };
}

for (const [at, [name, lose]] of Object.entries(LOSSES).entries()) {
  if (!isSelected(at, [0])) continue;
  scaledTest(`missing logs: a replica is rebuilt when ${name}`, async (t) => {
    const fsync = at % 2 === 0;
    const { dataDir, token, folder } = await storeWithStaleReplica(t, { fsync });
    lose(folder('n1'), folder('n3'));
    const warnings: string[] = [];
    await using store = await startStore({
      dataDir,
      fsync,
      onEvent: (it) => it.type === 'log' && warnings.push(it.message),
    });
    t.match(warnings.join('\n'), /n1.*rebuilt from n2/);
    await store.kill('n2');
    t.equal(await store.clerk().get('paid'), 'yes');
    t.ok((await store.clerk().lock('job').acquire()).token > token, 'no token is issued twice');
  });

  scaledTest(`missing logs: the start fails if, for two of three replicas, ${name}`, async (t) => {
    const { dataDir, folder } = await storeWithStaleReplica(t);
    for (const node of ['n1', 'n2']) {
      cpSync(folder(node), `${folder(node)}.kept`, { recursive: true });
      lose(folder(node), folder('n3'));
    }
    const started = startStore({ dataDir }).then((store) => store.close());
    await t.rejects(started, { code: 'DATA_MISSING', message: /Put the files back/ });
    rmSync(folder('n2'), { recursive: true, force: true });
    renameSync(`${folder('n2')}.kept`, folder('n2'));
    await using store = await startStore({ dataDir });
    t.equal(await store.clerk().get('paid'), 'yes', 'one directory that is put back is enough');
  });
}

for (const fsync of [true, false]) {
  test(`missing logs: a corrupt replica does not count as intact (fsync: ${fsync})`, async (t) => {
    const { dataDir, folder } = await storeWithStaleReplica(t, { fsync });
    if (!fsync) writeFileSync(join(folder('n3'), 'sync-state'), 'unsynced\n');
    rmSync(folder('n1'), { recursive: true });
    rmSync(segmentsIn(folder('n2'))[0] as string);
    const started = startStore({ dataDir, fsync }).then((store) => store.close());
    await t.rejects(started, { code: 'DATA_MISSING' });
  });
}

test('missing logs: a repair after a power failure does not allow an empty start', async (t) => {
  const { dataDir, folder } = await storeWithStaleReplica(t, { fsync: false });
  const nodes = ['n1', 'n2', 'n3'];
  writeFileSync(join(folder('n3'), 'sync-state'), 'unsynced\n');
  agreeAfterPowerFailure({ dataDir, nodes, fsync: false, warn: () => {} });
  for (const node of nodes) rmSync(folder(node), { recursive: true });
  const started = startStore({ dataDir, fsync: false }).then((store) => store.close());
  await t.rejects(started, { code: 'DATA_MISSING' });
});

test('missing logs: the journal of a crash waits for a log that is put back', async (t) => {
  const folder = t.testdir();
  const dataDir = join(folder, 'data');
  const layout = ['--groups', '2', '--replicas', '1', '--threads', '1'];
  const server = await served(['--port', '0', '--no-http', '--data', dataDir, ...layout]);
  server.child.kill('SIGKILL');
  await server.ended();
  const journals = () => readdirSync(join(dataDir, 'actors')).filter((it) => /^journal/.test(it));
  renameSync(join(dataDir, 'actors/g2n1'), join(folder, 'aside'));
  await t.rejects(startServer({ dataDir, port: 0 }), { code: 'DATA_MISSING' });
  t.equal(journals().length, 1);
  renameSync(join(folder, 'aside'), join(dataDir, 'actors/g2n1'));
  await (await startServer({ dataDir, port: 0 })).close();
  t.same(journals(), []);
});

for (const options of [{}, { groups: 2 }]) {
  test(`missing logs: ${JSON.stringify(options)} does not start again as a new store`, async (t) => {
    const dataDir = join(t.testdir(), 'data');
    const open = () => startStore({ dataDir, ...options }).then((store) => store.close());
    await open();
    // An interrupted copy in alphabetical order lacks the layout and the session TTL.
    const copy = `${dataDir}-copy`;
    cpSync(dataDir, copy, {
      recursive: true,
      filter: (it) => !/(raft|shards|sessions)\.json$/.test(it),
    });
    const started = startStore({ dataDir: copy }).then((store) => store.close());
    await t.rejects(started, { code: 'DATA_MISSING', message: /\.json is missing/ });
    rmSync(join(dataDir, 'actors'), { recursive: true });
    await t.rejects(open(), { code: 'DATA_MISSING', message: /log files .* are missing/ });
    for (const name of ['log-ids', 'raft.json', 'shards.json']) {
      rmSync(join(dataDir, name), { recursive: true, force: true });
    }
    await t.rejects(open(), { code: 'DATA_MISSING', message: /\.json is missing/ });
  });
}

repeatTest('missing logs: corrupt files are kept if a crash comes before their move', async (t) => {
  const root = t.testdir();
  const dataDir = join(root, 'data');
  const store = await startStore({ dataDir, groups: 1, threads: 1 });
  t.teardown(() => store.close());
  const paths = ['g1n2', 'g1n3'].flatMap((it) => [join('log-ids', it), join('actors', it)]);
  const filter = (path: string): boolean => !path.endsWith('.tmp');
  const copy = (from: string, to: string): void => {
    for (const it of paths) cpSync(join(from, it), join(to, it), { recursive: true, filter });
  };
  copy(dataDir, root);
  for (const node of ['g1n2', 'g1n3']) await store.admin().removeReplica(1, node);
  await store.close();
  rmSync(join(dataDir, 'retired'), { recursive: true, force: true });
  copy(root, dataDir);
  truncateSync(segmentsIn(join(dataDir, 'actors', 'g1n3'))[0] as string);
  await (await startStore({ dataDir, threads: 1 })).close();
  t.match(readdirSync(join(dataDir, 'retired')).sort(), [/^g1n2\.\d+$/, /^g1n3\.\d+\.corrupt$/]);
});

test('missing logs: a node does not restart without its log, unless it is added anew', async (t) => {
  const dataDir = join(t.testdir(), 'data');
  await using raft = await RaftCluster.start({ nodes: 3, dataDir });
  await raft.submit('a');
  await raft.kill('n3');
  rmSync(join(dataDir, 'actors/n3'), { recursive: true });
  await t.rejects(raft.restart('n3'), { code: 'DATA_MISSING' });
  await raft.removeNode('n3');
  await t.rejects(raft.addNode('n3'), { code: 'DATA_MISSING', message: /changeMembership/ });
  t.match(await raft.changeMembership({ voters: ['n1', 'n2'], learners: [] }), { ok: true });
  await raft.addNode('n3');
  t.match(await raft.changeMembership({ voters: ['n1', 'n2', 'n3'], learners: [] }), { ok: true });
});

const CLUSTER_LOSSES = [
  {
    name: 'a log that was cut short',
    message:
      /DATA_CORRUPT: .*were synced, but are missing.*group 1 has no majority.*start them first/,
    lose: (folder: string): void => {
      const path = segmentsIn(folder).at(-1) as string;
      truncateSync(path, readFileSync(path).indexOf('paid'));
    },
  },
  {
    name: 'no log',
    message: /are missing.*group 1 has no majority.*start them first/,
    lose: (folder: string): void => rmSync(folder, { recursive: true }),
  },
];

for (const { name, message, lose } of CLUSTER_LOSSES) {
  repeatTest(
    `missing logs: a server with ${name} waits for a majority, which rebuilds it`,
    async (t) => {
      const fleet = await Fleet.of(t, ['a', 'b', 'c']);
      await fleet.startAll();
      await fleet.get('c').end('SIGTERM');
      t.equal(await ask(fleet.get('a').port, 'SET', 'paid', 'yes'), 'OK');
      await fleet.killAll();
      const actors = join(fleet.dataOf('b'), 'actors');
      const lost = readdirSync(actors).find((name) => name.startsWith('g1')) as string;
      lose(join(actors, lost));
      const lostFiles = () => fingerprint(actors).filter((it) => it.startsWith(lost));
      const before = lostFiles();

      const [b, c] = [fleet.start('b'), fleet.start('c')];
      const outcome = await Promise.race([b.ended, c.ready().then(() => 'c serves')]);
      t.equal(outcome, 1);
      t.match(b.stderr, message);
      t.same(lostFiles(), before);

      await Promise.all([fleet.start('a').ready(), c.ready()]);
      await fleet.start('b').ready();
      await until(async () => !existsSync(join(actors, lost)));
      await fleet.get('a').end('SIGKILL');
      t.equal(await ask(c.port, 'GET', 'paid'), 'yes', 'b and c form a majority again');
    },
  );
}
