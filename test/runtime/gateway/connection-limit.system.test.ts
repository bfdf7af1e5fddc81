/** Idle connections must not lock anyone out of any listening port. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import type { ServerEvent } from '../../../src/index.js';
import { Certificates } from '../../../src/runtime/gateway/certificates.js';
import { askPlace } from '../../../src/runtime/gateway/questions.js';
import { CONNECTIONS_MAX, SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import { startServer } from '../../../src/services/redis/index.js';
import { openHealthPort } from '../../../src/store/telemetry/health-port.js';
import { LivePage } from '../../../src/tools/live/live-page.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { ask, BrowserLine } from '../../tools/live/browser-line.js';
import { scene } from '../system/host-actors.js';
import { Authority, NO_OPENSSL } from './certificates.js';
import { serverOf } from './pair.js';

file.setTimeout(0);

const host = '127.0.0.1';
/** More than the limit of any port but the peer port. */
const FLOOD = 300;

/** Opens connections that send `text` and then nothing more. */
async function flood(t: Test, port: number, text = '', count = FLOOD): Promise<void> {
  const sockets: Socket[] = [];
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
  });
  while (sockets.length < count) {
    const socket = connect(port, host).on('error', () => {});
    sockets.push(socket.resume());
    await once(socket, 'connect');
    if (text !== '') socket.write(text);
  }
}

test('the health port answers during a flood', async (t) => {
  const health = await openHealthPort(host, 0, {
    whyNotReady: async () => undefined,
    metrics: async () => '',
    record: () => {},
  });
  t.teardown(() => health.close());
  const address = new URL(`http://${health.address}`);
  for (const text of ['', 'GET /li']) {
    await flood(t, Number(address.port), text);
    t.match(await ask(address, '/livez'), { status: 200 });
  }
});

test('the visualizer accepts browsers during a flood, and keeps the ones it has', async (t) => {
  const { system } = await scene(t);
  const page = await LivePage.listen({ port: 0, allowFaults: false });
  t.teardown(() => page.close());
  const kill = (name: string) => system.kill(name);
  page.show({ title: 'one', system, lives: { nodes: [], kill, restart: kill } });
  const address = new URL(page.address);
  const { socket } = await BrowserLine.join(address);
  await once(socket, 'message');
  await flood(t, Number(address.port), 'GET /');
  t.match(await ask(address, '/'), { status: 200 });
  socket.ping();
  await t.resolves(once(socket, 'pong'));
});

test('the Redis port evicts only unauthenticated clients', async (t) => {
  const options = { replicas: 1, memory: true, port: 0, password: 'secret', clientsMax: 8 };
  const server = await startServer(options);
  t.teardown(() => server.close());
  const early = new WireClient(server.port);
  await early.ask('AUTH', 'secret');
  await flood(t, server.port);
  const late = new WireClient(server.port);
  t.equal(await late.ask('AUTH', 'secret'), 'OK');
  t.equal(await early.ask('PING'), 'PONG');
});

/** Whether the first of `count` connections to a peer port stays open. Each has sent a byte. */
async function keepsFirst(t: Test, count: number, { areAdmitted }: { areAdmitted: boolean }) {
  const transport = new SocketTransport(undefined);
  const listener = await transport.listen({ host, port: 0 }, ({ connection, admitClient }) => {
    if (areAdmitted) admitClient?.();
    return { received: (bytes) => connection.write([bytes]), drained: () => {}, closed: () => {} };
  });
  const sockets: Socket[] = [];
  const echoes = (socket: Socket): Promise<boolean> =>
    new Promise((resolve) => {
      socket.once('data', () => resolve(true)).write('x', (error) => error && resolve(false));
      socket.once('close', () => resolve(false));
    });
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    listener.close();
  });
  while (sockets.length < count) {
    const socket = connect(listener.port, host).on('error', () => {});
    sockets.push(socket);
    await echoes(socket);
  }
  return echoes(sockets[0] as Socket);
}

test("the peer port has space for the handshakes of a failed server's clients", async (t) => {
  t.ok(await keepsFirst(t, 500, { areAdmitted: false }));
});

test('the peer port does not count the clients that it has admitted', async (t) => {
  t.ok(await keepsFirst(t, CONNECTIONS_MAX + 1, { areAdmitted: true }));
});

for (const isTls of [false, true]) {
  const name = `the peer port ${isTls ? 'with' : 'without'} TLS accepts and keeps peers in a flood`;
  test(name, { skip: isTls && NO_OPENSSL }, async (t) => {
    const folder = t.testdir();
    const certs = isTls ? new Authority(folder).issue(join(folder, 'certs')) : undefined;
    const tls = certs === undefined ? {} : { certs };
    const events: ServerEvent[] = [];
    const a = await serverOf(t, 'a', { ...tls, onServer: (event) => events.push(event) });
    const b = await serverOf(t, 'b', { ...tls, peers: { a: a.place } });
    const { servers } = a.system;
    servers.add('b', b.place);
    await servers.connected('b');
    events.length = 0;
    servers.answerer = async () => ({ isAnswer: true });
    const transport = new SocketTransport(certs === undefined ? certs : new Certificates(certs));
    for (const text of ['', '\x16']) {
      await flood(t, servers.port, text, CONNECTIONS_MAX + 1);
      t.same(await askPlace(transport, { host, port: servers.port }, {}, 600_000), {
        isAnswer: true,
      });
    }
    t.same(events, [], 'the peer stayed connected');
  });
}
