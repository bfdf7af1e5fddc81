/** The channel that the clients' connections share between the gateway and the main thread. */
import { once } from 'node:events';
import { MessageChannel } from 'node:worker_threads';
import { type Test, test } from 'tap';
import { acceptTunnel, tunnelFrom } from '../../../src/runtime/gateway/client-tunnel.js';
import { CLIENT, FrameReader, frameOf } from '../../../src/runtime/gateway/frames.js';
import type { Connection } from '../../../src/runtime/gateway/transport.js';

/** Connects `count` sockets, of which the main thread accepts the first `acceptedMax`. */
async function connect(t: Test, count: number, acceptedMax = count) {
  const { port1: gateway, port2: main } = new MessageChannel();
  t.teardown(() => gateway.close());
  const accept = tunnelFrom(gateway);
  const clients: { connection: Connection; events: string[] }[] = [];
  acceptTunnel(main, (connection) => {
    if (clients.length === acceptedMax) return undefined;
    const events: string[] = [];
    clients.push({ connection, events });
    return {
      received: (bytes) => events.push(`${bytes.length} bytes`),
      drained: () => {},
      closed: () => events.push('closed'),
    };
  });
  const sockets = Array.from({ length: count }, () => {
    const socket = { events: [] as string[], isPaused: false };
    const connection: Connection = {
      waitingBytes: 0,
      write: (parts) => socket.events.push(`write ${parts.flatMap((part) => [...part])}`),
      end: (last) => socket.events.push(`end ${[...last]}`),
      destroy: () => socket.events.push('destroy'),
      setPaused: (isPaused) => Object.assign(socket, { isPaused }),
    };
    return Object.assign(socket, { connection, handler: accept(connection) });
  });
  while (clients.length < acceptedMax) await once(main, 'message');
  return { gateway, main, clients, sockets };
}

test('a broadcast crosses in a few messages, and keeps the order of each client', async (t) => {
  const { gateway, clients, sockets } = await connect(t, 200);
  const shared = [Uint8Array.of(7), Uint8Array.of(8)];
  for (const [at, { connection }] of clients.entries()) connection.write([Uint8Array.of(at)]);
  for (const { connection } of clients) connection.write(shared);
  for (const { connection } of clients) connection.end(Uint8Array.of(9));
  let messageCount = 0;
  for (; sockets.at(-1)?.events.length !== 3; messageCount++) await once(gateway, 'message');
  t.same(
    sockets.map(({ events }) => events),
    sockets.map((_, at) => [`write ${at}`, 'write 7,8', 'end 9']),
  );
  t.equal(messageCount, 5);
});

test('only the client that sends too fast is paused, until its bytes are handled', async (t) => {
  const { gateway, clients, sockets } = await connect(t, 2);
  const paused = () => sockets.map(({ isPaused }) => isPaused);
  sockets[0]?.handler.received(Buffer.alloc(2_000_000));
  sockets[1]?.handler.received(Buffer.alloc(1));
  t.same(paused(), [true, false]);
  await once(gateway, 'message');
  t.same(paused(), [false, false]);
  t.same(clients[0]?.events, ['2000000 bytes']);
});

test('each connection closes once, by itself or with the gateway', async (t) => {
  const { gateway, main, clients, sockets } = await connect(t, 3, 2);
  const events = () => clients.map((client) => client.events);
  await once(gateway, 'message');
  t.same(sockets[2]?.events, ['destroy'], 'a connection that is not accepted');
  sockets[0]?.handler.closed(undefined);
  await once(main, 'message');
  t.same(events(), [['closed'], []]);
  gateway.close();
  await once(main, 'close');
  t.same(events(), [['closed'], ['closed']]);
});

test('slow clients share one copy of a broadcast, and keep no bytes of other clients', async (t) => {
  const { gateway, clients, sockets } = await connect(t, 10);
  for (const sizeBytes of [100, 10_000, 500_000]) {
    const buffers = new Set<ArrayBufferLike>();
    const write = ([bytes]: [Uint8Array]) => buffers.add(bytes.buffer);
    for (const it of sockets.slice(1)) Object.assign(it.connection, { waitingBytes: 1, write });
    clients[0]?.connection.write([new Uint8Array(30_000)]);
    const shared = [new Uint8Array(sizeBytes)];
    for (const { connection } of clients.slice(1)) connection.write(shared);
    while (buffers.size === 0) await once(gateway, 'message');
    t.ok([...buffers].reduce((sum, it) => sum + it.byteLength, 0) <= 2 * sizeBytes, `${sizeBytes}`);
  }
});

test("a slow client's incomplete frame does not keep the batches of its pieces", async (t) => {
  const bodies: string[] = [];
  const reader = new FrameReader((body) => bodies.push(body.toString('latin1', 1)));
  // A reader that kept views of the batch would see only the last byte.
  const batch = Buffer.alloc(64 * 1024);
  for (const byte of frameOf(CLIENT, Buffer.from('request'))) {
    reader.read(batch.fill(byte).subarray(0, 1));
  }
  t.same(bodies, ['request']);
});
