import { renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import type { ServerReport } from '../../../src/store/topology/server-report.js';
import { unpackReleased } from '../../runtime/storage/released-data.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, Fleet } from './fleet.js';
import { Writers } from './writers.js';

file.setTimeout(0);

test('serve --join: a store of the released version grows, and outlives its first server', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  unpackReleased(fleet.dataOf('released'));
  renameSync(join(fleet.dataOf('released'), 'serve-data'), fleet.dataOf('a'));
  const writers = new Writers();
  void writers.write(new WireClient(await fleet.start('a').ready()));
  await Promise.all([fleet.start('b').ready(), fleet.start('c').ready()]);
  const { port } = fleet.get('c');
  await until(async () => {
    const servers = JSON.parse(String(await ask(port, 'CONCLAVE.ADMIN', 'servers')));
    return servers.every(({ replicas }: ServerReport) => {
      return replicas.length === 3 && replicas.every((it) => it.includes('@'));
    });
  });
  await writers.progress();
  await fleet.get('a').end('SIGKILL');
  rmSync(fleet.dataOf('a'), { recursive: true });
  t.same(await writers.lost((...words) => ask(port, ...words)), [], `gap: ${writers.gapMs} ms`);
  for (let at = 1; at <= 450; at += 7) t.equal(await ask(port, 'GET', `k${at}`), `v${at}`);
  const keys = (await ask(port, 'KEYS', '*')) as readonly string[];
  t.equal(
    keys.filter((key) => !/^[\da-f-]{36}$/.test(key)).length,
    457,
    'together with the new ones',
  );
  t.equal(await ask(port, 'SET', 'new', 'value'), 'OK');
});
