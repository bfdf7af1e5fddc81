/** Two gateways on one thread, connected over loopback. The test takes the main thread's role. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { type Test, test } from 'tap';
import type { Envelope } from '../../../actors/ports.js';
import { CLIENT, frameOf } from '../../../src/runtime/gateway/frames.js';
import { Gateway, type GatewayEvent } from '../../../src/runtime/gateway/gateway.js';
import type { Identity } from '../../../src/runtime/gateway/hello.js';
import { SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import { until } from '../../until.js';

const HOST = '127.0.0.1';
const BUILD = { release: 'test', clusterVersionMax: 7 };

async function gatewayOf(t: Test, server: string, identity: Partial<Identity>) {
  const events: GatewayEvent[] = [];
  /** The correlations of the received messages, in the order of their arrival. */
  const received: number[] = [];
  const gateway = new Gateway({
    self: { cluster: 'shop', server, instance: server, protocol: 6, build: BUILD, ...identity },
    transport: new SocketTransport(undefined),
    relay: {
      forward: (_, { correlation }) => void received.push(correlation),
      flush: () => {},
      onOverflow: () => {},
    },
    now: () => Math.floor(1000 * performance.now()),
    report: (event) => events.push(event),
    answer: async () => ({}),
    acceptClient: (connection) => ({
      received: (bytes) => connection.write([bytes]),
      drained: () => {},
      closed: () => {},
    }),
    onNotice: () => {},
  });
  t.teardown(() => gateway.close());
  const port = await gateway.listen({ host: HOST, port: 0 });
  const reported = (type: GatewayEvent['type']) => events.filter((it) => it.type === type);
  const isConnected = () => Object.values(gateway.stats().servers).every((it) => it.isConnected);
  return { gateway, port, events, received, reported, isConnected };
}

async function gatewaysOf(t: Test, ofA: Partial<Identity> = {}, ofB: Partial<Identity> = {}) {
  const a = await gatewayOf(t, 'a', ofA);
  const b = await gatewayOf(t, 'b', ofB);
  a.gateway.add('b', { host: HOST, port: b.port });
  b.gateway.add('a', { host: HOST, port: a.port });
  await until(() => a.isConnected() && b.isConnected());
  a.events.length = 0;
  b.events.length = 0;
  return { a, b };
}

function messageToB(correlation: number, kind: Envelope['kind'] = 'custom', sizeBytes = 1) {
  const head = { from: 'one', to: 'two@b', rpc: 'reply', incarnation: 1 } as const;
  return { ...head, kind, correlation, payload: new Uint8Array(sizeBytes) };
}

test("gateway: a replica's large replies delay neither heartbeats nor small replies", async (t) => {
  const { a, b } = await gatewaysOf(t);
  const lastRead = 31;
  for (let n = 0; n <= lastRead; n++) a.gateway.send(messageToB(n, 'rsmResult', 1_000_000));
  a.gateway.send(messageToB(100, 'raftAppend'));
  a.gateway.send(messageToB(101, 'rsmResult'));
  await until(() => b.received.length === lastRead + 3);
  t.equal(b.received.at(-1), lastRead);
});

test('gateway: a new cluster version closes no connection and loses no message', async (t) => {
  const { a, b } = await gatewaysOf(t);
  const client = connect(a.port, HOST).on('error', () => {});
  const closed = new Promise((resolve) => client.once('close', () => resolve(false)));
  t.teardown(() => void client.destroy());
  const isEchoed = () => {
    client.write(frameOf(CLIENT));
    return Promise.race([once(client, 'data').then(() => true), closed]);
  };
  t.ok(await isEchoed());

  a.gateway.send(messageToB(1));
  a.gateway.useVersion(7);
  a.gateway.send(messageToB(2));
  await until(() => b.reported('newerVersion').length > 0);
  a.gateway.useVersion(7);
  t.same(a.reported('usingVersion'), [], 'the peer has not stored the version yet');

  a.gateway.send(messageToB(3));
  b.gateway.useVersion(7);
  await until(() => [a, b].every((it) => it.reported('usingVersion').length > 0));
  await until(() => b.received.includes(3));
  t.same(b.received, [1, 2, 3]);
  t.same([...a.reported('changed'), ...b.reported('changed')], []);
  t.ok(await isEchoed(), 'a remote client stays connected');
});

test('gateway: a new version is not used while a peer could pass it to an outdated one', async (t) => {
  for (const isConnectedFirst of [true, false]) {
    const { a: leader, b: outdated } = await gatewaysOf(t);
    const c = await gatewayOf(t, 'c', { protocol: isConnectedFirst ? 6 : 7 });
    if (!isConnectedFirst) leader.gateway.useVersion(7);
    leader.gateway.add('c', { host: HOST, port: c.port });
    c.gateway.add('a', { host: HOST, port: leader.port });
    if (isConnectedFirst) {
      await until(() => leader.isConnected() && c.isConnected());
      for (const { gateway } of [c, leader]) gateway.useVersion(7);
      await until(() => c.reported('usingVersion').length > 0);
    }
    await until(() => c.isConnected());
    t.equal(leader.gateway.stats().servers['b']?.isConnected, false);
    t.same(outdated.reported('usingVersion'), []);
  }
});

test('gateway: a peer that does not store the new version gets none of its messages', async (t) => {
  const { a, b } = await gatewaysOf(t);
  a.gateway.useVersion(7);
  await until(() => a.reported('usingVersion').length > 0);
  a.gateway.send(messageToB(1));
  const isRefused = () => /switching/.test(a.gateway.stats().servers['b']?.reason ?? '');
  await until(() => isRefused() || b.received.length > 0);
  t.same(b.received, []);

  b.gateway.useVersion(7);
  await until(() => a.isConnected() && b.isConnected());
  a.gateway.send(messageToB(2));
  await until(() => b.received.includes(2));
});
