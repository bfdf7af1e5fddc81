/** Behaviour that clients expect from a standalone Redis. */
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { t as file } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { ARGUMENTS_MAX } from '../../../src/services/redis/protocol/limits.js';
import { repeatTest, test } from '../../repeats.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

const server = await startServer({
  replicas: 1,
  memory: true,
  port: 0,
  times: { requestMs: 600_000 },
});
file.teardown(() => server.close());

test('standalone mode: applications with different databases in their URLs are isolated', async (t) => {
  const url = (database: number): string => `redis://127.0.0.1:${server.port}/${database}`;
  const [shop, blog] = [new Redis(url(0)), new Redis(url(1))];
  const wiki = await createClient({ url: url(2) }).connect();
  t.teardown(() => Promise.all([shop.quit(), blog.quit(), wiki.close()]));
  await shop.set('user', 'shop');
  await blog.set('user', 'blog');
  await wiki.set('user', 'wiki');
  await blog.flushdb();
  t.same(await Promise.all([shop, blog, wiki].map((it) => it.get('user'))), ['shop', null, 'wiki']);
});

test('standalone mode: the server reports no cluster, and lists its subcommands', async (t) => {
  const client = new WireClient(server.port);
  t.teardown(() => client.close());
  for (const line of ['NODES', 'SLOTS', 'SHARDS', 'INFO'].map((it) => ['CLUSTER', it])) {
    t.match(await client.ask(...line), /ERR This instance has cluster support disabled/);
  }
  t.match(await client.ask('READONLY'), /cluster support disabled/);
  t.ok(((await client.ask('COMMAND', 'LIST')) as string[]).includes('client|kill'));
});

repeatTest('standalone mode: a command may have a million arguments', async (t) => {
  const client = new WireClient(server.port);
  t.teardown(() => client.close());
  const count = ARGUMENTS_MAX - 1;
  await client.ask('SET', 'k', 'v');
  client.send(`*${count + 1}\r\n$6\r\nEXISTS\r\n${'$1\r\nk\r\n'.repeat(count)}`);
  t.equal(await client.reply(), count);
});
