/**
 * Compares Conclave with Redis for value lengths around each internal size threshold: in pipelines,
 * transactions and scripts, and across snapshots, restarts and shard moves.
 */
import { createHash } from 'node:crypto';
import { Redis } from 'ioredis';
import { t as file, test } from 'tap';
import { type Prng, stream } from '../../../src/runtime/random/prng.js';
import { startServer } from '../../../src/services/redis/index.js';
import { startRedis, whyNoRedis } from './differential/servers.js';

file.setTimeout(0);

const skip = whyNoRedis() ?? false;
const SEED = Number(process.env['CONCLAVE_SEED'] ?? 1);
const ROUNDS = Number(process.env['CONCLAVE_ROUNDS'] ?? 8);

const KIB = 1024;
const EDGES = [20, 16 * KIB, 256 * KIB, 512 * KIB, 1024 * KIB, 1024 * KIB, 1280 * KIB, 2048 * KIB];
const KEYS = ['a', 'bb', 'ccc', 'k'.repeat(1001)];

const LINES = [
  ...['SET KEY VALUE', 'SET KEY VALUE GET', 'SETEX KEY 9000 VALUE', 'MSET KEY VALUE KEY VALUE'],
  ...['GET KEY', 'GET KEY', 'MGET KEY KEY', 'GETRANGE KEY 3 LENGTH', 'GETEX KEY PERSIST'],
  ...['APPEND KEY VALUE', 'SETRANGE KEY LENGTH VALUE', 'GETSET KEY VALUE', 'GETDEL KEY'],
  ...['EXPIRE KEY 9000', 'RENAME KEY KEY', 'COPY KEY KEY REPLACE', 'MOVE KEY 1', 'SWAPDB 0 1'],
  ...['SELECT 0', 'SELECT 1', 'EVAL COPYING 2 KEY KEY VALUE', 'STRLEN KEY'],
];
const COPYING = "return redis.call('GETSET', KEYS[1], (redis.call('GET', KEYS[2]) or ARGV[1]))";

type Words = readonly [string, ...(string | Buffer)[]];

function commandOf(random: Prng): Words {
  const length = (): number => random.pick(EDGES) + random.below(41) - 20;
  const drawn: Readonly<Record<string, () => string | Buffer>> = {
    KEY: () => random.pick(KEYS),
    LENGTH: () => `${length()}`,
    VALUE: () => Buffer.alloc(length(), `${random.uint32()}.`),
    COPYING: () => COPYING,
  };
  const [name = '', ...rest] = random.pick(LINES).split(' ');
  return [name, ...rest.map((word) => drawn[word]?.() ?? word)];
}

function shown(reply: unknown): unknown {
  if (Array.isArray(reply)) return reply.map(shown);
  if (reply instanceof Error) return reply.message;
  if (!Buffer.isBuffer(reply)) return reply;
  return `${reply.length} ${createHash('md5').update(reply).digest('hex')}`;
}

/** All requests are in flight at once. */
async function replies(client: Redis, commands: readonly Words[]): Promise<unknown> {
  const all = commands.map(([name, ...rest]) => client.callBuffer(name, ...rest).catch(shown));
  return shown(await Promise.all(all));
}

const ALL = ['1', '0'].flatMap((index): Words[] => {
  return [['SELECT', index], ['DBSIZE'], ...KEYS.map((key): Words => ['GET', key])];
});

test('lengths: replies and stored values match Redis', { skip }, async (t) => {
  const options = { dataDir: t.testdir(), replicas: 1, port: 0 };
  const real = await startRedis();
  let server = await startServer(options);
  let ours = new Redis(server.port);
  // It listens once this is answered.
  await real.open();
  const theirs = new Redis(real.path);
  t.teardown(async () => {
    for (const client of [ours, theirs]) client.disconnect();
    await Promise.all([server.close(), real.stop()]);
  });
  const compare = async (commands: readonly Words[], what: string): Promise<void> => {
    t.same(await replies(ours, commands), await replies(theirs, commands), what);
  };
  const random = stream(SEED, 'lengths');
  for (let round = 1; round <= ROUNDS; round++) {
    const some = (count: number): Words[] => Array.from({ length: count }, () => commandOf(random));
    await compare([...some(8), ['MULTI'], ...some(5), ['EXEC']], `seed ${SEED}, round ${round}`);
    if (round % 2 === 1) continue;
    if (round % 4 === 0) await ours.call('CONCLAVE.ADMIN', 'snapshot', '1');
    ours.disconnect();
    await server.close();
    server = await startServer(options);
    ours = new Redis(server.port);
    await compare(ALL, 'after a restart');
  }
  await ours.call('CONCLAVE.ADMIN', 'join', '2');
  await compare(ALL, 'in two groups');
});
