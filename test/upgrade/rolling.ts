/** A rolling upgrade under load, with a rollback and a server that changes its address. */
import type { Test } from 'tap';
import { CLUSTER_VERSION } from '../../actors/cluster-version.js';
import { checkLinearizable, models } from '../../src/tools/checker/public.js';
import { Fleet, freePorts } from '../store/bootstrap/fleet.js';
import { Cluster, NAMES } from './cluster.js';
import type { Release } from './previous-release.js';

/** `version` is the cluster version of the release. */
export async function upgradeFrom(t: Test, release: Release, version: number): Promise<void> {
  const cluster = new Cluster(t, await Fleet.of(t, NAMES, '--groups', '2'), release);
  await cluster.start('old', ...NAMES);
  await cluster.stop('a');
  await cluster.startBehind('new', 'a');
  await cluster.lead('a', 1);
  t.equal(await cluster.admin('a', 'leave', '2'), 'OK', 'a new server changes the topology');
  t.equal(await cluster.admin('b', 'join', '2'), 'OK');
  await cluster.stop('a');
  t.equal(cluster.dataVersion('a'), version);
  await cluster.startBehind('old', 'a');
  await cluster.lead('a', 1);

  await cluster.stop('b');
  const [port = 0] = await freePorts(1);
  (cluster.fleet.peerPorts as Map<string, number>).set('b', port);
  await cluster.start('new', 'b');
  for (const name of ['a', 'c']) {
    await cluster.stop(name);
    await cluster.progress();
    await cluster.start('new', name);
  }
  for (const name of NAMES)
    await cluster.until(async () => cluster.dataVersion(name) === CLUSTER_VERSION);
  await cluster.progress();
  await cluster.load.stop();
  const { history } = cluster.load;
  t.equal(checkLinearizable(history, models.kv).verdict, 'linearizable', `${history.length} calls`);
}
