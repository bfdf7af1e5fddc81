/** A server joins while another cannot store the new layout, as on a full disk. */
import { t as file, test } from 'tap';
import { until } from '../../until.js';
import { blockLayout } from './block-layout.js';
import { ask, Fleet } from './fleet.js';

file.setTimeout(0);

test('servers: a server that cannot store the layout is not called an old copy', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c', 'd']);
  const list = fleet.list.split(',').slice(0, 3).join();
  await Promise.all(['a', 'b', 'c'].map((name) => fleet.start(name, { list }).ready()));
  const c = fleet.get('c');
  await ask(c.port, 'SET', 'key', 'value');
  const unblock = await blockLayout(fleet, 'c');

  const advertise = `127.0.0.1:${fleet.peerPorts.get('d')}`;
  const d = fleet.start('d', { list, words: ['--advertise', advertise] });
  await d.until(() => /server c.*cannot be reached/.test(d.stderr));
  t.match(c.stderr, 'cannot follow the controller');
  for (const { stderr } of [c, d]) t.notMatch(stderr, /old copy|empty/);

  await unblock();
  await d.ready();
  await until(async () => {
    const servers = JSON.parse(String(await ask(c.port, 'CONCLAVE.ADMIN', 'servers')));
    return servers.filter((it: { isConnected: boolean }) => it.isConnected).length === 4;
  });
  t.equal(await ask(c.port, 'GET', 'key'), 'value');
});
