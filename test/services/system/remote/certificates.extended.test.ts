/** Remote callers with certificates, on a cluster and on a single server without `listen`. */
import { dirname, join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { connectSystem } from '../../../../src/services/system/index.js';
import { freePorts } from '../../../store/bootstrap/fleet.js';
import { makeCertificates } from '../../../store/remote/processes.js';
import { FOREVER, starterOf } from '../module-project.js';
import { callerOf, SHOP, startAdding } from './shop.js';

file.setTimeout(0);

async function shopOf(t: Test, portCount: number) {
  const start = starterOf(t, { shop: SHOP });
  const pathOf = (name: string) => join(dirname(start.pathOf('shop')), name);
  const certs = await makeCertificates(pathOf('ca'));
  const foreign = await makeCertificates(pathOf('other'));
  const ports = await freePorts(portCount);
  const servers = ports.map((port) => `127.0.0.1:${port}`);
  const assertRefusals = async (): Promise<void> => {
    await t.rejects(connectSystem({ servers }), { code: 'REFUSED', message: /TLS/ });
    await t.rejects(connectSystem({ servers, certs: foreign.app }), { code: 'REFUSED' });
  };
  return { start, pathOf, certs, ports, servers, assertRefusals };
}

test('a cluster takes only callers with a certificate, and keeps them in a handover', async (t) => {
  const { start, pathOf, certs, ports, servers, assertRefusals } = await shopOf(t, 3);
  const systems = await Promise.all(
    ports.map((peerPort, at) => {
      const own = { name: `s${at}`, peerPort, advertise: servers[at] as string };
      return start('shop', {
        ...own,
        join: servers,
        certs: certs.server,
        dataDir: pathOf(own.name),
      });
    }),
  );
  await assertRefusals();
  const options = { certs: certs.app, connectTimeoutMs: 240_000 };
  const callers = await Promise.all(
    servers.map((it) => callerOf(t, { ...options, servers: [it] })),
  );
  const orders = callers.map((it, at) => it.families.order.get(`${at}`));
  const loads = orders.map(startAdding);
  const progress = () => Promise.all(loads.map((it) => it.progress()));
  await progress();
  const { server: active } = callers[0].health().cluster;
  await systems.find((it) => it.health().cluster.server === active).close();
  await progress();
  const expected = await Promise.all(loads.map((it) => it.stop()));
  const snapshots = await Promise.all(orders.map((it) => it.getSnapshot(FOREVER)));
  t.same(
    snapshots.map(({ context }) => context.items),
    expected,
  );
});

test('a single server needs only peerPort and certs for such callers', async (t) => {
  const { start, certs, ports, servers, assertRefusals } = await shopOf(t, 1);
  await start('shop', { peerPort: ports[0] as number, certs: certs.server });
  await assertRefusals();
  const caller = await callerOf(t, { servers, certs: certs.app });
  t.has(await caller.families.order.get('1').ask({ type: 'refer' }), { type: 'hello' });
});
