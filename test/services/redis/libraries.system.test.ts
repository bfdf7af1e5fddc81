/**
 * Typical use of the Node.js clients `ioredis` and `redis` (node-redis), including their handshakes
 * and automatic pipelining.
 */
import { t as file, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';

file.setTimeout(0);

const server = await startServer({ groups: 1, replicas: 1, memory: true, port: 0, password: 'pw' });
file.teardown(() => server.close());

/** The part of `ioredis` that the test uses. */
interface Multi {
  set(key: string, value: string): Multi;
  incr(key: string): Multi;
  get(key: string): Multi;
  exec(): Promise<unknown>;
}

interface IoRedis extends Omit<Multi, 'set' | 'get' | 'incr'> {
  set(key: string, value: string, ...options: (string | number)[]): Promise<string | null>;
  setBuffer(key: string, value: Buffer): Promise<unknown>;
  getBuffer(key: string): Promise<Buffer | null>;
  get(key: string): Promise<string | null>;
  incr(key: string): Promise<number>;
  mget(...keys: string[]): Promise<(string | null)[]>;
  pttl(key: string): Promise<number>;
  watch(key: string): Promise<string>;
  pipeline(): Multi;
  multi(): Multi;
  scanStream(options: object): AsyncIterable<string[]>;
  call(...words: string[]): Promise<unknown>;
  defineCommand(name: string, script: { numberOfKeys: number; lua: string }): void;
  /** A command of that kind. */
  take(key: string, count: number): Promise<unknown>;
  quit(): Promise<string>;
}

/** They are for tests only; the rest is built and tested without them too. */
const loaded = (name: string) => import(name).catch(() => undefined);

const io = (await loaded('ioredis')) as { Redis: new (options: object) => IoRedis } | undefined;

test('clients: ioredis', { skip: io ? false : 'ioredis is not installed (npm ci)' }, async (t) => {
  const Redis = io?.Redis as new (options: object) => IoRedis;
  const options = { port: server.port, password: 'pw', enableAutoPipelining: true };
  const client = new Redis(options);
  const other = new Redis(options);
  t.equal(await client.set('a', '1', 'PX', 60_000, 'NX'), 'OK');
  t.equal(await client.set('a', '2', 'NX'), null);
  t.ok((await client.pttl('a')) > 0);
  await client.set('binary', Buffer.from([0, 255, 13, 10]) as unknown as string);
  t.same(await client.getBuffer('binary'), Buffer.from([0, 255, 13, 10]));
  const counts = await Promise.all(Array.from({ length: 100 }, () => client.incr('n')));
  t.same(
    counts,
    Array.from({ length: 100 }, (_, at) => at + 1),
    'in their order',
  );
  t.same(await client.mget('a', 'n', 'none'), ['1', '100', null]);
  const piped = await client.pipeline().set('p', 'x').incr('p').get('p').exec();
  t.match(piped, [[null, 'OK'], [{ message: /not an integer/ }], [null, 'x']]);
  await client.watch('a');
  await other.set('a', '3');
  t.equal(await client.multi().set('a', '4').exec(), null, 'another client wrote first');
  t.same(await client.multi().incr('a').get('a').exec(), [
    [null, 4],
    [null, '4'],
  ]);
  const found: string[] = [];
  for await (const keys of client.scanStream({ count: 2 })) found.push(...keys);
  t.same(found.sort(), ['a', 'binary', 'n', 'p']);
  client.defineCommand('take', {
    numberOfKeys: 1,
    lua: "local left = redis.call('DECRBY', KEYS[1], ARGV[1]) return {left, left >= 0}",
  });
  await client.set('stock', '5');
  t.same(await client.take('stock', 3), [2, 1]);
  t.same(await client.take('stock', 3), [-1, null]);
  await t.rejects(client.call('EVAL', 'x', '0'), { message: /^ERR Error compiling script/ });
  await Promise.all([client.quit(), other.quit()]);
});

/** The part of `redis` that the test uses. */
interface NodeRedis {
  connect(): Promise<unknown>;
  set(key: string, value: string, options?: object): Promise<string | null>;
  get(key: string): Promise<string | null>;
  incr(key: string): Promise<number>;
  del(key: string | string[]): Promise<number>;
  multi(): Multi;
  scanIterator(options?: object): AsyncIterable<string | string[]>;
  sendCommand(words: string[]): Promise<unknown>;
  close(): Promise<void>;
  on(event: 'error', listen: (error: Error) => void): void;
}

const node = (await loaded('redis')) as { createClient(options: object): NodeRedis } | undefined;

for (const RESP of [2, 3]) {
  const skip = node ? false : 'redis is not installed (npm ci)';
  test(`clients: node-redis with RESP${RESP}`, { skip }, async (t) => {
    const url = `redis://:pw@127.0.0.1:${server.port}`;
    const client = node?.createClient({ url, RESP }) as NodeRedis;
    client.on('error', (error) => t.fail(error.message));
    await client.connect();
    await client.sendCommand(['FLUSHALL']);
    t.equal(await client.set('a', '1', { expiration: { type: 'EX', value: 60 } }), 'OK');
    const counts = await Promise.all(Array.from({ length: 100 }, () => client.incr('n')));
    t.same(
      counts,
      Array.from({ length: 100 }, (_, at) => at + 1),
      'in their order',
    );
    t.same(await client.multi().set('b', '2').get('b').exec(), ['OK', '2']);
    const found: string[] = [];
    for await (const keys of client.scanIterator({ COUNT: 2 })) found.push(...[keys].flat());
    t.same(found.sort(), ['a', 'b', 'n']);
    t.equal(await client.del(['a', 'b', 'none']), 2);
    t.equal(await client.get('a'), null);
    const put = ['CONCLAVE.PUT', `c${RESP}`, 'v', '0'];
    t.equal(await client.sendCommand(put), 1);
    await t.rejects(client.sendCommand(put), { message: /^VERSION 1/ });
    await client.close();
  });
}
