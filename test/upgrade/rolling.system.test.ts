import { t as file, test } from 'tap';
import { checkLinearizable, models } from '../../src/tools/checker/public.js';
import { Fleet, freePorts } from '../bootstrap/fleet.js';
import { Cluster, NAMES } from './cluster.js';
import { skip } from './previous-release.js';

file.setTimeout(0);

test('upgrade: release 0.2.0 is upgraded, with a rollback and a move', { skip }, async (t) => {
  const cluster = new Cluster(t, await Fleet.of(t, NAMES, '--groups', '2'), '0.2.0');
  await cluster.start('old', ...NAMES);
  await cluster.stop('a');
  await cluster.startBehind('new', 'a');
  await cluster.lead('a', 1);
  t.equal(await cluster.admin('a', 'leave', '2'), 'OK', 'a new server changes the topology');
  t.equal(await cluster.admin('b', 'join', '2'), 'OK');
  await cluster.stop('a');
  t.equal(cluster.dataVersion('a'), 2);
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
  for (const name of NAMES) await cluster.until(async () => cluster.dataVersion(name) === 4);
  await cluster.progress();
  await cluster.load.stop();
  const { history } = cluster.load;
  t.equal(checkLinearizable(history, models.kv).verdict, 'linearizable', `${history.length} calls`);
});
