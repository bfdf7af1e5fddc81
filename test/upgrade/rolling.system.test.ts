/** A rolling upgrade under load, with a rollback and a server that changes its address. */
import { t as file, type Test, test } from 'tap';
import { CLUSTER_VERSION } from '../../actors/cluster-version.js';
import { checkLinearizable, models } from '../../src/tools/checker/public.js';
import { Fleet, freePorts } from '../store/bootstrap/fleet.js';
import { Cluster, FINISH, NAMES, SERVERS, STATUS } from './cluster.js';
import { PREVIOUS, previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

async function upgradeOneServerAndRollBack(t: Test, cluster: Cluster): Promise<void> {
  t.match((await cluster.run('a', SERVERS)).stdout, `cluster version ${PREVIOUS.clusterVersion}`);
  await cluster.stop('a');
  await cluster.startBehind('new', 'a');
  await cluster.lead('a', 1);
  t.equal(await cluster.admin('a', 'leave', '2'), 'OK', 'a new server changes the topology');
  t.equal(await cluster.admin('b', 'join', '2'), 'OK');
  await cluster.deliver('a', ['PUBLISH', 'news', 'x'], 'b', 'news');
  await cluster.deliver('b', ['PUBLISH', 'news', 'x'], 'a', 'news');
  const waiting = `finish the upgrade of b (release ${PREVIOUS.version})`;
  t.match((await cluster.run('a', STATUS)).stdout, waiting);
  t.match((await cluster.run('a', FINISH)).stderr, waiting, 'a running server cannot be skipped');
  await cluster.stop('a');
  t.equal(cluster.dataVersion('a'), PREVIOUS.clusterVersion);
  await cluster.startBehind('old', 'a');
  await cluster.lead('a', 1);
}

async function upgradeAllServers(cluster: Cluster): Promise<void> {
  await cluster.stop('b');
  const [port = 0] = await freePorts(1);
  (cluster.fleet.peerPorts as Map<string, number>).set('b', port);
  await cluster.start('new', 'b');
  for (const name of ['a', 'c']) {
    await cluster.stop(name);
    await cluster.progress();
    await cluster.start('new', name);
  }
  await cluster.until(async () => NAMES.every((it) => cluster.dataVersion(it) === CLUSTER_VERSION));
  await cluster.progress();
}

test('upgrade: servers are upgraded one at a time while clients work', { skip }, async (t) => {
  const cluster = new Cluster(t, await Fleet.of(t, NAMES, '--groups', '2'));
  await cluster.start('old', ...NAMES);
  await upgradeOneServerAndRollBack(t, cluster);
  await upgradeAllServers(cluster);
  await cluster.load.stop();
  const { history } = cluster.load;
  t.equal(checkLinearizable(history, models.kv).verdict, 'linearizable', `${history.length} calls`);

  if (CLUSTER_VERSION === PREVIOUS.clusterVersion) return;
  await cluster.kill('a');
  const old = cluster.fleet.start('a', { main: previousRelease('src/cli/main.js') });
  t.not(await old.ended, 0);
  t.match(old.stderr, `written by version ${CLUSTER_VERSION}`, 'it is too late for a rollback');
});
