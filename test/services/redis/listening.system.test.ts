import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { test } from 'tap';
import { isLoopback, plainHost } from '../../../src/runtime/support/addresses.js';
import {
  assertFree,
  listenAt,
  listenError,
  portOf,
} from '../../../src/runtime/support/listening.js';

test('Redis server: it listens on every address of localhost, on the same port', async (t) => {
  const servers = await listenAt('localhost', 0, createServer);
  t.teardown(() => {
    for (const server of servers) server.close();
  });
  const port = portOf(servers[0] as (typeof servers)[number]);
  for (const server of servers) {
    t.match(server.address(), { port });
    const { address: host } = server.address() as { address: string };
    const client = connect({ host, port });
    await once(client, 'connect');
    client.destroy();
    const taken = { code: 'LISTEN', message: /another program uses it/ };
    await t.rejects(assertFree(host, port), taken, host);
    await t.rejects(assertFree('localhost', port), taken, 'one that is taken is enough');
  }
});

test('Redis server: a refused address gets advice', (t) => {
  const refusal = { port: 80, code: 'EACCES', message: 'permission denied' };
  const { message } = listenError('::1', refusal);
  t.equal(
    message,
    '[::1]:80 cannot be opened: this user may not open it; choose one above 1023 with --port',
  );
  t.end();
});

test('Redis server: [::1] and LOCALHOST count as local', (t) => {
  const hosts = ['[::1]', '::1', 'LocalHost', '127.0.0.1'].map(plainHost);
  t.same(hosts, ['::1', '::1', 'localhost', '127.0.0.1']);
  t.ok(hosts.every(isLoopback));
  t.equal(plainHost('[2001:db8::1]'), '2001:db8::1');
  t.end();
});
