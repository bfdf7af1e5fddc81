import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { test } from 'tap';
import { SocketConnection } from '../../../src/runtime/gateway/socket-connection.js';

test('socket connection: a large write is followed by a drain, so a lane continues', async (t) => {
  const server = createServer((peer) => peer.resume()).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  for (const sizes of [[65_536], [262_144], [16, 262_128]]) {
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
    await once(socket, 'connect');
    new SocketConnection(socket).write(sizes.map((size) => new Uint8Array(size)));
    t.ok(socket.writableNeedDrain, `parts of ${sizes} bytes`);
    await once(socket.end(), 'close');
  }
});
