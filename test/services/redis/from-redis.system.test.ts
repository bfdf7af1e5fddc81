/** Runs the commands of `docs/operating/from-redis.md` between a real Redis and Conclave. */
import { randomBytes } from 'node:crypto';
import { t as file, type Test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { blocksUnder, runCommand } from '../../docs/procedures.js';
import { repeatTest, test } from '../../repeats.js';
import { until } from '../../until.js';
import { whyNoRedis } from './differential/servers.js';
import { type Connected, redisIn } from './redis-process.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

const skip = whyNoRedis() ?? false;
const MIGRATE = 'Copying with MIGRATE';
const PIPE = 'Copying an AOF with --pipe';
const DATABASES = ['0', '3', '15'];
const EVERY_BYTE = String.fromCharCode(...Array(256).keys());
const LIBRARY = "#!lua name=l\nredis.register_function('f', function() return 7 end)";

interface Pair {
  readonly folder: string;
  readonly redis: Connected;
  readonly conclave: Connected;
}

async function startPair(t: Test, ...redisFlags: string[]): Promise<Pair> {
  const folder = t.testdir({ 'migrate.lua': blocksUnder(MIGRATE, 'lua').join('') });
  const server = await startServer({ port: 0, replicas: 1, memory: true });
  t.teardown(() => server.close());
  const conclave = { port: server.port, client: new WireClient(server.port) };
  t.teardown(() => conclave.client.close());
  return { folder, conclave, redis: await redisIn(t, folder, ...redisFlags) };
}

/** Runs commands with the pair's ports instead of the default ones. */
function run({ folder, redis, conclave }: Pair, commands: string): Promise<string> {
  if (/redis-cli (?!-p 63(79|80) )/.test(commands)) throw new Error('a command names no port');
  const local = commands.replace(
    /6379|6380/g,
    (it) => `${(it === '6379' ? redis : conclave).port}`,
  );
  return runCommand(`exec 2>&1\n${local}`, folder);
}

function follow(pair: Pair, heading: string): Promise<string> {
  return run(pair, blocksUnder(heading, 'sh').join(''));
}

async function send({ client }: Connected, ...commands: string[]): Promise<void> {
  for (const command of commands) {
    const reply = await client.ask(...command.split(' '));
    if (reply instanceof Error) throw reply;
  }
}

async function fill(redis: Connected): Promise<void> {
  const { client } = redis;
  await client.ask('FUNCTION', 'LOAD', LIBRARY);
  for (const db of DATABASES) {
    await send(redis, `SELECT ${db}`, 'SET timed v EX 3600', 'SETBIT bits 70 1', 'PFADD seen a');
    await client.ask('MSET', EVERY_BYTE, EVERY_BYTE + db, '', '', 'a "b"\nc', db, 'KEYS', db);
    await send(redis, 'MULTI', 'DECRBY from 5', 'INCRBY to 5', 'EXEC');
  }
  await client.ask('MSET', ...Array.from({ length: 2400 }, (_, at) => `${at}`));
  await client.ask('SET', 'random', randomBytes(1_500_000).toString('latin1'));
  await send(redis, 'SETRANGE compressible 1500000 end');
  // A replay of the history would lose this key, once its first deadline has passed.
  await send(
    redis,
    'MULTI',
    'SET renewed v PX 100',
    'PERSIST renewed',
    'SET gone v PX 100',
    'EXEC',
  );
  await until(async () => (await client.ask('GET', 'gone')) === null);
}

async function assertCopied(t: Test, { redis, conclave }: Pair): Promise<void> {
  const both = (...words: string[]) => {
    return Promise.all([conclave.client.ask(...words), redis.client.ask(...words)]);
  };
  t.same(await both('FCALL', 'f', '0'), [7, 7]);
  for (const db of DATABASES) {
    await both('SELECT', db);
    const scan = await redis.client.ask('SCAN', '0', 'COUNT', '10000', 'TYPE', 'string');
    const [, keys] = scan as [string, string[]];
    t.equal(await conclave.client.ask('DBSIZE'), keys.length);
    const [copies, originals] = await both('MGET', ...keys);
    t.ok(JSON.stringify(copies) === JSON.stringify(originals), `the values in database ${db}`);
    t.same(await both('TTL', 'to'), [-1, -1]);
    const [copy, original] = await both('EXPIRETIME', 'timed');
    t.ok(Math.abs(Number(copy) - Number(original)) < 60, `deadlines ${copy} and ${original}`);
  }
}

for (const route of [MIGRATE, PIPE]) {
  test(`${route}: all strings, TTLs, databases and functions arrive`, { skip }, async (t) => {
    const pair = await startPair(t, '--appendonly', 'yes', '--aof-timestamp-enabled', 'yes');
    await fill(pair.redis);
    t.match(await follow(pair, route), /keys copied|errors: 0/);
    await assertCopied(t, pair);
    const counts = (await follow(pair, 'Checking the result')).match(/db.*expires=\d+/g) ?? [];
    t.equal(counts.length, 6);
    t.same(counts.slice(3), counts.slice(0, 3));
  });

  test(`${route}: other types are reported, and the strings arrive`, { skip }, async (t) => {
    const pair = await startPair(t);
    await fill(pair.redis);
    await send(pair.redis, 'MULTI', 'SET mixed v', 'HSET other:1 f v', 'EXEC', 'SELECT 7');
    await send(
      pair.redis,
      'RPUSH other:2 v',
      'SADD other:3 v',
      'ZADD other:4 1 v',
      'XADD other:5 * f v',
    );
    const stdout =
      route === MIGRATE ? /skipped 5 keys.*hash other:1/ : /(other:\d.*strings only[\s\S]*){5}/;
    await t.rejects(follow(pair, route), { code: 1, stdout });
    await assertCopied(t, pair);
    await send(pair.redis, 'SELECT 7');
    t.equal(await pair.redis.client.ask('DBSIZE'), 4, 'Redis keeps them');
  });

  repeatTest(`${route}: a key beyond Conclave's limits is an error`, { skip }, async (t) => {
    const pair = await startPair(t, '--databases', '17');
    for (const [stdout, ...commands] of [
      [/key is too long/, `SET ${'k'.repeat(70_000)} v`],
      [/value is too long/, `SETRANGE long ${32 * 1024 * 1024} v`],
      [/DB index is out of range/, 'SELECT 16', 'SET k v'],
    ] as const) {
      await send(pair.redis, 'FLUSHALL', ...commands);
      await t.rejects(follow(pair, route), { code: 1, stdout });
    }
  });
}

repeatTest(
  'an RDB file or an old AOF is imported through a temporary Redis',
  { skip },
  async (t) => {
    const pair = await startPair(t, '--appendonly', 'yes');
    await fill(pair.redis);
    await send(pair.redis, 'SAVE');
    await t.rejects(run(pair, 'conclave restore dump.rdb --data new'), {
      code: 1,
      stdout: /Redis RDB file/,
    });
    for (const appendonly of ['no', 'yes']) {
      await send(pair.conclave, 'FLUSHALL', 'FUNCTION FLUSH');
      const redis = await redisIn(t, pair.folder, '--appendonly', appendonly);
      await follow({ ...pair, redis }, MIGRATE);
      await assertCopied(t, pair);
    }
  },
);

test('--pipe: a MULTI block is applied, or rejected as a whole with an error', {
  skip,
}, async (t) => {
  const pair = await startPair(t, '--appendonly', 'yes', '--appendfsync', 'always');
  await send(pair.redis, 'MULTI', 'SET a 1', 'SELECT 3', 'SET b 2', 'EXEC');
  await send(pair.redis, 'MULTI', 'SET c 3', 'HSET h f v', 'EXEC');
  const piped = run(pair, 'redis-cli -p 6380 --pipe < appendonlydir/*.incr.aof');
  await t.rejects(piped, { code: 1, stdout: /EXECABORT/ });
  t.same(await pair.conclave.client.ask('KEYS', '*'), ['a']);
  await send(pair.conclave, 'SELECT 3');
  t.same(await pair.conclave.client.ask('KEYS', '*'), ['b']);
});
