/** `redis-cli --rdb` and `--memkeys` against Conclave, checked with a real Redis. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { t as file, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { whyNoRedis } from './differential/servers.js';
import { redisIn } from './redis-process.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

const skip = whyNoRedis() ?? false;
const run = promisify(execFile);

test('redis-cli --rdb: Redis loads all databases, expiry times and libraries', {
  skip,
}, async (t) => {
  const folder = t.testdir();
  const server = await startServer({
    dataDir: join(folder, 'data'),
    port: 0,
    groups: 2,
    replicas: 1,
  });
  t.teardown(() => server.close());
  const ours = new WireClient(server.port);
  t.teardown(() => ours.close());
  const cli = (...words: string[]) => run('redis-cli', ['-p', `${server.port}`, ...words]);
  // More than a page in one shard, and values that take several reads.
  const keys = Array.from({ length: 1200 }, (_, at) => (at % 2 === 0 ? `{a}${at}` : `\xff\0${at}`));
  await ours.ask('MSET', ...keys.flatMap((key, at) => [key, 'v'.repeat(at)]));
  const long = ['{a}long1', '{a}long2', '{a}long3'];
  for (const key of long) await ours.ask('SETRANGE', key, '1500000', key);
  t.match((await cli('--memkeys')).stdout, /Biggest string found .*long.* 15000\d\d bytes/);
  await ours.ask(
    'FUNCTION',
    'LOAD',
    "#!lua name=l\nredis.register_function('f', function() return 7 end)",
  );
  await ours.ask('SELECT', '15');
  await ours.ask('SET', 'timed', 'v', 'EX', '3600');
  const before = Math.floor(Date.now() / 1000);
  t.equal(await ours.ask('BGSAVE'), 'OK');
  t.ok(Number(await ours.ask('LASTSAVE')) >= before);
  t.match(await ours.ask('SYNC'), { message: /cannot have Redis replicas/ });

  t.match((await cli('--rdb', join(folder, 'dump.rdb'))).stderr, /finished with success/);
  const { client: theirs } = await redisIn(t, folder);
  t.equal(await theirs.ask('FCALL', 'f', '0'), 7);
  await ours.ask('SELECT', '0');
  for (const words of [['DBSIZE'], ['MGET', ...keys, ...long], ['SELECT', '15'], ['KEYS', '*']]) {
    t.ok(String(await theirs.ask(...words)) === String(await ours.ask(...words)), `${words[0]}`);
  }
  const ttl = Number(await theirs.ask('TTL', 'timed'));
  t.ok(ttl > 0 && ttl <= 3600, `TTL ${ttl}`);
});
