import { type Test, test } from 'tap';
import { connectStore } from '../../../src/entry/lazy.js';
import type { ClientAcceptor } from '../../../src/runtime/gateway/client-tunnel.js';
import { KV_CONTENT } from '../../../src/services/kv/kv-content.js';
import { clientFrame, TO_SERVER } from '../../../src/store/remote/client-protocol.js';
import { ownStore } from '../../../src/store/remote/shared-store.js';
import { until } from '../../until.js';
import { freePorts } from '../bootstrap/fleet.js';

const PING = Buffer.from(clientFrame(TO_SERVER, { type: 'ping', isSpare: false }));

async function startServer(t: Test) {
  const [peerPort = 0] = await freePorts(1);
  const servers = [`127.0.0.1:${peerPort}`];
  const options = { join: servers, peerPort, dataDir: t.testdir(), replicas: 1 };
  const store = await ownStore(KV_CONTENT, options);
  t.teardown(() => store.close());
  const port = store.local().replicas.system.servers;
  return { servers, port, accept: port.acceptClient as ClientAcceptor };
}

test('idle clients: a client stays connected with at most one ping in 2 s', async (t) => {
  const { servers, port, accept } = await startServer(t);
  const seen = { connections: 0, heartbeats: 0, pings: 0 };
  port.acceptClient = (connection) => {
    seen.connections++;
    const handler = accept({
      ...connection,
      write: (parts) => {
        seen.heartbeats++;
        connection.write(parts);
      },
    });
    const received = handler.received.bind(handler);
    handler.received = (bytes) => {
      if (bytes.equals(PING)) seen.pings++;
      received(bytes);
    };
    return handler;
  };
  const startMs = performance.now();
  const client = await connectStore({ servers });
  t.teardown(() => client.close());
  // The server disconnects a client that is silent for 24 heartbeats.
  await until(async () => seen.heartbeats > 28);
  t.equal(seen.connections, 1);
  t.ok(seen.pings >= 2);
  t.ok(seen.pings <= 1 + (performance.now() - startMs) / 2_000, `${seen.pings} pings`);
});

test('idle clients: a server with 10,000 connections refuses a client until one has left', async (t) => {
  const { servers, accept } = await startServer(t);
  // These have no sockets, which would exceed the usual limit on open files. They ignore
  // `destroy`, so they keep their places.
  const connection = { waitingBytes: 0, write: () => {}, end: () => {}, destroy: () => {} };
  const others = Array.from({ length: 9_999 }, () => accept(connection));
  t.teardown(() => {
    for (const other of others) other.closed(undefined);
  });
  const last = await connectStore({ servers });
  t.teardown(() => last.close());
  await last.clerk().put('k', 'v');
  await t.rejects(connectStore({ servers, connectTimeoutMs: 3_000 }), {
    code: 'UNREACHABLE',
    message: /already has 10000 clients: close some, or add a server/,
  });
  await last.close();
  const next = await connectStore({ servers });
  t.teardown(() => next.close());
  t.equal(await next.clerk().get('k'), 'v');
});
