import { t as file, type Test, test } from 'tap';
import { packageVersion } from '../../src/runtime/platform/package-version.js';
import type { MeasuredServer } from '../../src/store/topology/server-report.js';
import { checkLinearizable, models } from '../../src/tools/checker/public.js';
import { ask, Fleet } from '../store/bootstrap/fleet.js';
import { Cluster, FINISH, NAMES, SERVERS, STATUS } from './cluster.js';
import { previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

const HOUR_MS = 3_600_000;
/** Release 0.1.1 lets log time differ from the wall clock by up to a second. */
const CLOCK_SLACK_MS = 2_000;

async function upgradeFirstServerAndRollBack(t: Test, cluster: Cluster): Promise<void> {
  t.match((await cluster.run('a', SERVERS)).stdout, /cluster version 1/);
  await cluster.stop('a');
  await cluster.startBehind('new', 'a');
  await cluster.lead('a', 1);
  await cluster.lead('a', 0);
  await ask(cluster.fleet.get('b').port, 'CONFIG', 'SET', 'notify-keyspace-events', 'K$');
  for (const [from, to] of [
    ['a', 'b'],
    ['b', 'a'],
  ] as const) {
    await cluster.deliver(from, ['PUBLISH', 'news', 'x'], to, 'news');
    for (const key of ['a', 'b'])
      await cluster.deliver(from, ['SET', key, 'x'], to, `__keyspace@0__:${key}`);
  }
  const waiting = /version 1: finish the upgrade of b \(release 0.1.1\), c \(release 0.1.1\)/;
  t.match(await cluster.admin('a', 'join', '3'), waiting, 'a new server refuses topology changes');
  t.match((await cluster.run('a', STATUS)).stdout, waiting);
  t.match((await cluster.run('a', FINISH)).stderr, waiting, 'a running server cannot be skipped');
  t.equal(await cluster.admin('a', 'move', '0,15', '1'), 'OK', 'shards move between releases');
  t.equal(await cluster.admin('b', 'add-replica', '2'), 'OK', 'an old server changes the topology');
  await cluster.until(async () => (await cluster.status('a')).groups[1]?.replicas.length === 4);
  const added = (await cluster.status('a')).groups[1]?.replicas[3]?.node ?? '';
  t.equal(await cluster.admin('b', 'remove-replica', '2', added), 'OK');
  for (const gid of ['0', '1']) t.equal(await cluster.admin('a', 'snapshot', gid), 'OK');
  await cluster.stop('a');
  t.equal(cluster.dataVersion('a'), 1);
  await cluster.start('old', 'a');
  await cluster.lead('a', 1);
}

async function upgradeAllServers(t: Test, cluster: Cluster): Promise<void> {
  for (const name of ['a', 'b']) {
    await cluster.stop(name);
    await cluster.start('new', name);
  }
  await cluster.kill('c');
  const waiting = /version 1: finish the upgrade of c \(unreachable\).*finish-upgrade c'/;
  await cluster.until(async () => waiting.test(await cluster.admin('a', 'join', '3')));
  await cluster.startBehind('old', 'c');
  await cluster.lead('c', 1);
  const servers: MeasuredServer[] = JSON.parse(await cluster.admin('a', 'servers'));
  const releases = servers.map(({ server, release }) => `${server} ${release}`);
  t.same(releases, [`a ${packageVersion()}`, `b ${packageVersion()}`, 'c 0.1.1']);
  t.same(
    NAMES.map((it) => cluster.dataVersion(it)),
    [1, 1, 1],
  );
  await cluster.stop('c');
  await cluster.start('new', 'c');
  for (const name of NAMES) {
    await cluster.until(async () => (await cluster.status(name)).clusterVersion === 6);
    t.equal(cluster.dataVersion(name), 6);
  }
  t.match((await cluster.run('c', STATUS)).stdout, /cluster version 6/);
}

test('upgrade: servers are upgraded one at a time while clients work', { skip }, async (t) => {
  const cluster = new Cluster(t, await Fleet.of(t, NAMES, '--groups', '2'), '0.1.1');
  await cluster.start('old', ...NAMES);
  const setAt = Date.now();
  t.equal(await ask(cluster.fleet.get('a').port, 'SET', 'lasting', 'x', 'PX', `${HOUR_MS}`), 'OK');
  await upgradeFirstServerAndRollBack(t, cluster);
  await upgradeAllServers(t, cluster);
  t.equal(await cluster.admin('b', 'leave', '2'), 'OK');
  await cluster.progress();

  await Promise.all(NAMES.map((name) => cluster.kill(name)));
  const old = cluster.fleet.start('a', { main: previousRelease('src/cli/main.js') });
  t.not(await old.ended, 0);
  t.match(old.stderr, /written by version [2-6].* this release has 1/);
  await cluster.start('new', ...NAMES);
  await cluster.load.stop();

  const leftMs = Number(await ask(cluster.fleet.get('c').port, 'PTTL', 'lasting'));
  const earliestMs = HOUR_MS - (Date.now() - setAt) - CLOCK_SLACK_MS;
  t.ok(leftMs >= earliestMs && leftMs < HOUR_MS, `a TTL has ${leftMs} ms left`);
  const { history } = cluster.load;
  t.equal(checkLinearizable(history, models.kv).verdict, 'linearizable', `${history.length} calls`);
});
