import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { type Test, test } from 'tap';
import { connectToServers } from '../../../src/store/remote/connect.js';
import type { ConnectOptions } from '../../../src/store/remote/first-connection.js';
import { refusal, welcome } from './scripted-servers.js';

const connect = (options: ConnectOptions) => connectToServers('kv', 'caller', options);

/** Starts a server that sends one greeting per connection, and is silent after the last. */
async function serve(t: Test, ...greetings: Buffer[]): Promise<string[]> {
  const server = createServer((socket) => {
    socket.on('error', () => {}).once('data', () => socket.write(greetings.shift() ?? ''));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  return [`127.0.0.1:${(server.address() as AddressInfo).port}`];
}

test('connect: it retries until a server accepts, or refuses for good', async (t) => {
  const servers = await serve(t, refusal(false), refusal(true), refusal(false), welcome());
  await t.rejects(connect({ servers }), { code: 'REFUSED' });
  const store = await connect({ servers, connectTimeoutMs: Infinity });
  t.equal(store.shards, 1);
  await store.close();
});

test('connect: the timeout and the signal end the wait for a silent server', async (t) => {
  const servers = await serve(t);
  const error = { code: 'UNREACHABLE', message: /did not answer in time/ };
  await t.rejects(connect({ servers, connectTimeoutMs: 1 }), error);
  const abort = new AbortController();
  const pending = connect({ servers, signal: abort.signal });
  abort.abort();
  await t.rejects(pending, error);
});

test('connect: invalid options are refused', async (t) => {
  const servers = await serve(t);
  for (const options of [
    ...[0, Number.NaN, '1'].map((connectTimeoutMs) => ({ servers, connectTimeoutMs })),
    ...[[], servers[0], [...servers, 1]].map((it) => ({ servers: it })),
    { servers, certs: 1 },
  ]) {
    await t.rejects(connect(options as ConnectOptions), { code: 'USAGE' });
  }
});
