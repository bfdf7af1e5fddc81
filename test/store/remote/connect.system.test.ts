import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import { connectDurable, connectStore, startTelemetry } from '../../../src/entry/lazy.js';
import { clientFrame, TO_SERVER } from '../../../src/store/remote/client-protocol.js';
import { repeatTest, test } from '../../repeats.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { conclave } from '../../tools/cli/child.js';
import { conclaveHere } from '../../tools/cli/in-process.js';
import { until } from '../../until.js';
import { Fleet, freePorts, ServerProcess } from '../bootstrap/fleet.js';
import { machines } from './orders.js';
import { open, startServers } from './servers.js';

test('connectStore: clerks, locks and elections follow shard moves and a failover', async (t) => {
  const { servers, stores } = await startServers(t, 3, { groups: 1, shards: 4 });
  const [ann, bob] = [await open(t, servers), await open(t, servers)];
  await ann.clerk().election('boss').campaign({ value: 'ann', ttlMs: 600_000 });
  const next = bob.clerk().election('boss').campaign({ value: 'bob' });
  await ann.close();
  t.match(await next, { value: 'bob', token: 2 });
  const clerk = bob.clerk();
  let [isOver, rounds] = [false, 0];
  const changes = stores[0]
    ?.admin()
    .join([{ gid: 2 }])
    .then(() => stores[0]?.close())
    .finally(() => {
      isOver = true;
    });
  for (; !isOver; rounds++) await Promise.all([...'abcd'].map((key) => clerk.append(key, 'x')));
  await changes;
  for (const key of 'abcd') t.equal((await clerk.get(key))?.length, rounds);
  t.throws(() => bob.admin(), { code: 'USAGE' });
  await t.rejects(connectDurable({ servers: servers.slice(1), machines }), {
    code: 'REFUSED',
    message: /use connectStore/,
  });
});

repeatTest(
  'connectStore: a server limits its clients, and forgets them when they go',
  async (t) => {
    const telemetry = await startTelemetry({ logLevel: 'error' });
    t.teardown(() => telemetry.close());
    const space = { freeBytes: 2 ** 40, reserveBytes: 2 ** 20 };
    const { servers, ports } = await startServers(t, 1, {
      telemetry,
      replicas: 1,
      diskSpace: async () => space,
    });
    const hasClients = async (count: number) =>
      new RegExp(`^conclave_remote_clients\\S* ${count}$`, 'm').test(await telemetry.metrics());
    const clients = [];
    while (clients.length < 300) clients.push(await open(t, servers));
    await Promise.all(clients.map((it) => it.clerk().append('k', 'x')));
    t.ok(await hasClients(300));
    await Promise.all(clients.map((it) => it.close()));
    const hello = {
      type: 'hello',
      protocol: 1,
      role: 'caller',
      secret: '',
      token: '',
      routesByGroup: true,
      isSpare: false,
    } as const;
    for (const bytes of [
      [1, 0, 0, 1],
      [2, 0, 0, 0, 8, 99],
      [2, 0, 0, 0, 8, 2],
      [1, 0, 0, 0, 7],
    ]) {
      const socket = connect(ports[0] as number, '127.0.0.1');
      socket.write(clientFrame(TO_SERVER, hello));
      await once(socket, 'readable');
      socket.write(Uint8Array.from(bytes));
      t.match(String(Buffer.concat(await socket.toArray())), 'invalid request');
    }
    await until(() => hasClients(0));
    const clerk = (await open(t, servers)).clerk();
    t.equal((await clerk.get('k'))?.length, 300);
    await clerk.put('large', new Uint8Array(14 * 2 ** 20));
    t.equal((await clerk.getBytes('large'))?.length, 14 * 2 ** 20);
    space.freeBytes = 0;
    await t.rejects(
      until(() => clerk.put('k', 'v').then(() => false)),
      { code: 'DISK_FULL' },
    );
    t.ok(await clerk.delete('k'));
  },
);

test('connectStore: invalid options and absent servers are reported', async (t) => {
  const servers = [`127.0.0.1:${await freePorts(1)}`];
  for (const options of [undefined, { servers: [] }, { servers: 'a' }, { servers, cert: '.' }]) {
    await t.rejects(connectStore(options as never), { code: 'USAGE' });
  }
  await t.rejects(connectStore({ servers, certs: t.testdir() }), { code: 'INPUT' });
  await t.rejects(connectStore({ servers, connectTimeoutMs: 50 }), { code: 'UNREACHABLE' });
  const signal = AbortSignal.timeout(10);
  await t.rejects(connectStore({ servers, signal }), { code: 'INTERRUPTED' });
});

test('connectDurable: notifications reach the clients of every server', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b'], '--durable', '--groups', '1');
  await fleet.startAll();
  const servers = fleet.list.split(',');
  for (const id of [0, 1]) {
    // With this lease, no heartbeat makes up for a lost notification.
    const options = { machines, leaseMs: 3_600_000 };
    const worker = await connectDurable({ ...options, servers: servers.slice(0, 1) });
    const caller = await connectDurable({ ...options, servers: servers.slice(1), worker: false });
    try {
      const ledger = await caller.create('ledger', `${id}`);
      await (await caller.create('order', `${id}`, { input: id })).send({ type: 'pay' });
      await t.resolves(ledger.waitFor(({ context }) => context.count === 1));
    } finally {
      await Promise.all([worker.close(), caller.close()]);
    }
    servers.reverse();
  }
});

test('serve --durable: one server runs without --join, and serves conclave admin', async (t) => {
  const [folder, peerPort] = [t.testdir(), `${await freePorts(1)}`];
  const words = ['--durable', '--port', '0', '--peer-port', peerPort, '--data', join(folder, 'd')];
  t.match(await conclave(['serve', ...words, '--tls']), { stderr: /--tls is only for the Redis/ });
  const server = new ServerProcess(words);
  t.teardown(() => server.end('SIGKILL'));
  const port = await server.ready();
  const durable = await connectDurable({ servers: [`127.0.0.1:${peerPort}`], machines });
  await durable.create('ledger', '0').finally(() => durable.close());
  const wire = new WireClient(port);
  t.teardown(() => wire.close());
  t.match(await wire.ask('AUTH', 'local-admin', 'wrong'), Error);
  t.match(await wire.ask('CONCLAVE.ADMIN', 'stop'), { message: /^NOAUTH/ });
  const admin = (...rest: string[]) => conclaveHere(['admin', '--port', `${port}`, ...rest]);
  t.match(await admin('status'), { stdout: /leader/ });
  t.match(await admin('backup', join(folder, 'backup')), { stdout: /^wrote / });
  t.match(await admin('stop'), { stdout: /done/ });
  t.equal(await server.ended, 0);
});
