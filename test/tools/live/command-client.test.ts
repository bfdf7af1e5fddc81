import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { test } from 'tap';
import { CommandClient } from '../../../src/tools/live/command-client.js';

test('live: an admin command outlasts the timeout of other commands', async (t) => {
  const server = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const client = new CommandClient({ host: '127.0.0.1', port, shards: 1, password: undefined }, 10);
  const joined = client.words(['CONCLAVE.ADMIN', 'join', 2]);
  const [socket] = (await once(server, 'connection')) as [Socket];
  await t.rejects(client.line('GET key'), { code: 'TIMEOUT' });
  socket.write('+OK\r\n');
  t.equal(await joined, 'OK');
});
