/**
 * Files go bad under running servers, on all replicas at once. Every acknowledged write must
 * survive a clean stop, and a kill after the repair. The system suite runs a sample.
 */

import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { t as file, type Test } from 'tap';
import { RaftCluster, startReplicated, startStore } from '../../../src/entry/lazy.js';
import { HAS_REPEATS, isSelected, repeatTest, scaledTest, test } from '../../repeats.js';
import { rotation } from '../../rotation.js';
import { conclaveHere } from '../../tools/cli/in-process.js';
import { until } from '../../until.js';
import {
  assertFilled,
  endAll,
  fill,
  Server,
  type Servers,
  setBad,
  startAll,
  startServers,
} from './bad-disk-servers.js';

file.setTimeout(0);

const NO_SHM = !existsSync('/dev/shm') && 'needs /dev/shm';
const SHARDED = ['--groups', '2', '--shards', '1', '--threads', '1'];
const LAYOUTS = {
  'one replica': [1, ['--replicas', '1']],
  'no fsync': [1, ['--replicas', '3', '--fsync', 'never']],
  sharded: [1, SHARDED],
  cluster: [3, SHARDED],
} satisfies Record<string, [1 | 3, string[]]>;

const LOGS = /^actors\/[^./]+\/\d+\.log$/;
const JOURNALS = /^actors\/journal\.\d+$/;
const SNAPSHOTS = /^actors.*\.snapshot$/;
const remove = (path: string): void => rmSync(path, { recursive: true, force: true });
const empty = (path: string): void => truncateSync(path);

/** Cuts into the last batch, and restores the length as a later write would. */
function cutAndExtend(path: string): void {
  const bytes = readFileSync(path);
  truncateSync(path, bytes.findLastIndex(Boolean) - 8);
  truncateSync(path, bytes.length);
}

function replaceByCopy(path: string): void {
  cpSync(path, `${path}.new`);
  renameSync(`${path}.new`, path);
}

const FAULTS: Record<string, [RegExp, (path: string) => void]> = {
  'every *.log is emptied': [/^actors.*\.log$/, empty],
  'every *.log is deleted': [/^actors.*\.log$/, remove],
  'the logs are cut and extended': [LOGS, cutAndExtend],
  'the logs are replaced by copies': [LOGS, replaceByCopy],
  'the logs are unreadable': [LOGS, (path) => setBad(path)],
  'the snapshots are deleted': [SNAPSHOTS, remove],
  'the snapshots are truncated': [SNAPSHOTS, (path) => truncateSync(path, 1000)],
  'the folder log-ids is deleted': [/^log-ids$/, remove],
  'the folder actors is deleted': [/^actors$/, remove],
  'the journals are deleted': [JOURNALS, remove],
};

const SAMPLE = [
  'one replica: the logs are cut and extended, then a clean stop',
  'one replica: the snapshots are deleted, then a kill',
  'sharded: the journals are deleted, then a kill',
];
/** These cases run at every commit, in one of the two suites. */
const UNROTATED = [
  ...SAMPLE,
  'cluster: every *.log is emptied, then a kill',
  'one replica: the logs are replaced by copies, then a kill',
  'no fsync: the folder log-ids is deleted, then a clean stop',
];

/** The number of replicas and journals that own these paths. */
function ownerCount(server: Server, paths: readonly string[]): number {
  const owners = paths.map((it) => /actors\/([^/]+)/.exec(it)?.[1]);
  if (owners.includes(undefined)) return ownerCount(server, server.paths(LOGS));
  return new Set(owners).size;
}

async function checkCase(t: Test, servers: Servers, fault: string, end: string): Promise<void> {
  const [pattern, inject] = FAULTS[fault] as [RegExp, (path: string) => void];
  const [first] = servers;
  await fill(servers);
  const injectInto = (server: Server): number => {
    const paths = server.paths(pattern);
    const count = ownerCount(server, paths);
    for (const path of paths) inject(path);
    return count;
  };
  const counts = await Promise.all(servers.map((it) => it.whilePaused(() => injectInto(it))));
  const repairs = (server: Server): string[] => server.logged('files_repaired');
  let written = 0;
  if (end === 'a kill') {
    await until(async () => {
      await first.ask('SET', '{k}later', `${++written}`);
      return servers.every((it, at) => repairs(it).length >= (counts[at] as number));
    });
    await endAll(servers, 'SIGKILL');
  } else t.notOk((await endAll(servers, 'SIGTERM')).some((code) => code !== 0));
  for (const server of servers) {
    t.match(repairs(server).join(), /The old files stay in .*retired|Its old directory was gone/);
    t.same(server.logged('thread_failed'), []);
  }
  await startAll(servers);
  await assertFilled(t, first);
  t.equal(Number(await first.ask('GET', '{k}later')), written);
  for (const server of servers) t.notMatch(server.process.stderr, /replica_(corrupt|rebuilt)/);
}

// In each extended run, a fault meets every layout and both ends, but not in all combinations.
const isInTurn = HAS_REPEATS ? rotation(file, 2) : () => false;
for (const [row, [layout, [count, words]]] of Object.entries(LAYOUTS).entries()) {
  for (const [column, fault] of Object.keys(FAULTS).entries()) {
    for (const [at, end] of ['a kill', 'a clean stop'].entries()) {
      const name = `${layout}: ${fault}, then ${end}`;
      if (fault.includes('journals') && words !== SHARDED) continue;
      const isRun = UNROTATED.includes(name)
        ? isSelected(name, SAMPLE)
        : isInTurn(row + column + at);
      if (!isRun) continue;
      scaledTest(name, async (t) => checkCase(t, await startServers(t, count, words), fault, end));
    }
  }
}

repeatTest('a leader whose snapshot has a bad bit still rebuilds another replica', async (t) => {
  const servers = await startServers(t, 3, ['--groups', '1']);
  const [a, b, c] = servers as [Server, Server, Server];
  await fill(servers);
  await c.process.end('SIGKILL');
  for (const path of c.paths(/^actors\/g1[^/]*$/)) remove(path);
  for (const path of [...a.paths(SNAPSHOTS), ...b.paths(SNAPSHOTS)]) {
    writeFileSync(path, readFileSync(path).fill('w', 500_000, 500_001));
  }
  await c.start();
  await c.untilLogged('replica_rebuilt');
  await c.untilLogged('snapshot_installed');
  t.match([a, b].flatMap((it) => it.logged('files_repaired')).join(), /fails its checksum/);
  await assertFilled(t, c);
});

repeatTest('a replica stays down after too many repairs, and keeps its data', async (t) => {
  const servers = await startServers(t, 1, ['--replicas', '1']);
  const [server] = servers;
  await fill(servers);
  for (let count = 1; count <= 5; count++) {
    await server.whilePaused(() => server.paths(LOGS).map(empty));
    t.equal(await server.ask('SET', 'count', `${count}`), 'OK');
    await server.untilLogged('files_repaired', count);
  }
  for (const path of server.paths(LOGS)) empty(path);
  await server.ask('SET', 'last', 'unknown').catch(() => {});
  t.equal(await server.process.ended, 1);
  t.match(server.logged('fatal').join(), /After 5 repairs within an hour.*check the disk/);
  await server.start();
  await assertFilled(t, server);
});

/** A file takes the name that the repair needs. */
function emptyBeyondRepair(log: string): void {
  writeFileSync(`${dirname(log)}.copy`, '');
  empty(log);
}

async function hasSettled(server: Server): Promise<boolean> {
  const words = ['admin', 'status', '--port', `${server.process.port}`];
  const { stdout } = await conclaveHere(words);
  return stdout.match(/ g1n\d+@. +(leader|follower)/g)?.length === 3;
}

test('a clean stop fails if a replica cannot save its state', async (t) => {
  const [server] = await startServers(t, 1, ['--replicas', '1']);
  await server.ask('SET', 'key', 'value');
  for (const path of server.paths(LOGS)) emptyBeyondRepair(path);
  t.equal(await server.process.end('SIGTERM'), 1);
  t.match(server.logged('fatal').join(), /was truncated.*could not save its state again/);
});

test('a replica on another file system stays there', { skip: NO_SHM }, async (t) => {
  const dataDir = t.testdir();
  const disk = mkdtempSync('/dev/shm/conclave-');
  t.teardown(() => remove(disk));
  const [link, target] = [join(dataDir, 'actors', 'n1'), join(disk, 'n1')];
  await (await startStore({ dataDir, replicas: 1 })).close();
  cpSync(link, target, { recursive: true });
  remove(link);
  symlinkSync(target, link);
  const store = await startStore({ dataDir, replicas: 1, onEvent: () => {} });
  await store.clerk().put('key', 'value');
  empty(join(link, '00000001.log'));
  await store.close();
  t.equal(readlinkSync(link), target);
  await using again = await startStore({ dataDir, replicas: 1 });
  t.equal(await again.clerk().get('key'), 'value');
});

test("a repair does not replace the log with a user's stub of a snapshot", async (t) => {
  const root = t.testdir({
    'counter.mjs': `export default () => {
      let count = 0;
      return { apply: () => ++count, snapshot: () => null, restore() {} };
    };`,
  });
  const options = { stateMachine: join(root, 'counter.mjs'), dataDir: join(root, 'data') };
  const group = await startReplicated({ ...options, replicas: 1, onEvent: () => {} });
  await group.submit('add');
  remove(join(options.dataDir, 'log-ids'));
  await group.close();
  await using again = await startReplicated({ ...options, replicas: 1 });
  t.equal(await again.submit('add'), 2);
});

test('a node of a RaftCluster saves its entries again, although its service cannot', async (t) => {
  const dataDir = t.testdir();
  const options = { nodes: 1, dataDir };
  const cluster = await RaftCluster.start(options);
  const { index } = await cluster.propose(Uint8Array.of(1));
  for (const path of new Server(dataDir, []).paths(LOGS)) empty(path);
  await cluster.close();
  await using again = await RaftCluster.start(options);
  t.ok((await again.status(await again.leader())).lastIndex > index);
});

if (HAS_REPEATS) {
  scaledTest('a server does not rebuild a replica forever', async (t) => {
    const [a, b] = (await startServers(t, 3, ['--groups', '1'])) as [Server, Server];
    for (let count = 1; count <= 6; count++) {
      // A new replica that is not a voter yet would not be replaced.
      await until(async () => a.logged('replica_rebuilt').length === count - 1 && hasSettled(b));
      for (const path of a.paths(/^actors\/g1[^./]+\/\d+\.log$/)) emptyBeyondRepair(path);
      await until(async () => {
        await b.ask('INCR', 'count');
        return a.logged('replica_corrupt').length === count;
      });
    }
    t.match(a.logged('replica_corrupt').at(-1), /rebuilt its group's replica 5 times/);
  });

  for (const words of [['--replicas', '1'], SHARDED]) {
    scaledTest(`a clean stop waits for a repair that outlasts its timeout: ${words}`, async (t) => {
      const [server] = await startServers(t, 1, words);
      for (const key of 'abcd') await server.ask('SET', key, 'v'.repeat(1_000_000));
      await server.ask('CONCLAVE.ADMIN', 'snapshot', '1');
      setBad(server.dataDir);
      await server.whilePaused(() => server.paths(LOGS).map(empty));
      t.equal(await server.process.end('SIGTERM'), 0);
      await server.start();
      t.equal(await server.ask('DBSIZE'), 4);
    });
  }
}
