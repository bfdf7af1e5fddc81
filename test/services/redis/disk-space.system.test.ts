/** How the server behaves when its disk is nearly full. */
import { t as file, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

test('disk space: while it is short, commands that add data are refused, others go on', async (t) => {
  let freeBytes = 100;
  const diskSpace = async () => ({ freeBytes, reserveBytes: 100 });
  const one = { groups: 1, replicas: 1, shards: 2 };
  const server = await startServer({ ...one, memory: true, port: 0, diskSpace });
  t.teardown(() => server.close());
  const client = new WireClient(server.port);
  const watcher = new WireClient(server.port);
  /** Resolves when the server has seen it. */
  const free = async (bytes: number): Promise<void> => {
    freeBytes = bytes;
    const line = `disk_free_bytes:${bytes}\r\n`;
    while (!String(await watcher.ask('INFO', 'persistence')).includes(line)) {
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  };
  await free(100);
  for (const key of ['a', 'b', 'c']) t.equal(await client.ask('SET', key, '1'), 'OK');
  t.equal(await client.ask('MULTI'), 'OK');
  t.equal(await client.ask('SET', 'a', '2'), 'QUEUED');

  await free(99);
  const full = { message: /^DISKFULL .*free space on it, or delete keys/ };
  t.match(await client.ask('EXEC'), { message: /^EXECABORT .* DISKFULL / });
  const growing = ['SET a 2', 'MSET a 2 b 2', 'INCR a', 'CONCLAVE.PUT d 1 0'];
  for (const words of [...growing, 'CONCLAVE.SESSION s 1 APPEND a 2']) {
    t.match(await client.ask(...words.split(' ')), full, words);
  }
  t.equal(await client.ask('MULTI'), 'OK');
  t.match(await client.ask('SET', 'a', '2'), full);
  t.match(await client.ask('EXEC'), { message: /^EXECABORT / });
  t.same(await client.ask('MGET', 'a', 'b'), ['1', '1']);
  t.equal(await client.ask('DEL', 'b'), 1);
  t.equal(await client.ask('CONCLAVE.SESSION', 's', '1', 'DEL', 'c'), 1);
  t.equal(await client.ask('EXPIRE', 'a', '100'), 1);
  const status = JSON.parse(String(await client.ask('CONCLAVE.STATUS')));
  t.same(status.disk, { freeBytes: 99, reserveBytes: 100, isShort: true });

  await free(100);
  t.equal(await client.ask('INCR', 'a'), 2, 'it ends by itself');
  client.close();
  watcher.close();
});
