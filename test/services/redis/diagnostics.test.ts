/** `MEMORY USAGE`, `SLOWLOG`, and the hint for types that Conclave does not have. */
import { test } from 'tap';
import { RedisMachine } from '../../../src/services/redis/store/redis-machine.js';
import { encodeCommand } from '../../../src/services/redis/store/request.js';
import { InProcessClient } from './in-process.js';

test('MEMORY USAGE: it equals the memory that the key adds to a replica', async (t) => {
  const client = new InProcessClient('several groups');
  for (const value of ['', 'x'.repeat(5000)]) {
    const set = ['SET', 'key', value];
    const machine = new RedisMachine();
    machine.applyRequest(encodeCommand(set.map((it) => Buffer.from(it))), {
      index: 1,
      timeMicros: 1,
    });
    const { bufferBytes } = machine.memoryUse();
    const lines = ['MEMORY USAGE key SAMPLES 0', 'MULTI', 'MEMORY USAGE key', 'STRLEN key', 'EXEC'];
    const [, alone, ...rest] = await client.ask(set, ...lines);
    t.same([alone, rest.at(-1)], [bufferBytes, [bufferBytes, value.length]]);
  }
  t.same(await client.ask('MEMORY USAGE other', 'SELECT 1', 'MEMORY USAGE key'), [
    null,
    'OK',
    null,
  ]);
});

test('SLOWLOG: it keeps the newest slow commands, shortened and without passwords', async (t) => {
  const client = new InProcessClient();
  const { slowLog } = client.services;
  slowLog.thresholdMicros = 0;
  slowLog.lengthMax = 3;
  const keys = Array.from({ length: 40 }, (_, at) => `k${at}`);
  await client.ask('CLIENT SETNAME me', ['SET', 'k', 'x'.repeat(200)], 'AUTH default secret', [
    'DEL',
    ...keys,
  ]);
  const commands = [
    ['DEL', ...keys.slice(0, 30), '... (10 more arguments)'],
    ['AUTH', '(redacted)', '(redacted)'],
    ['SET', 'k', `${'x'.repeat(128)}... (72 more bytes)`],
  ];
  const entries = commands.map((words, at) => [3 - at, Number, Number, words, '127.0.0.1:1', 'me']);
  t.match(await client.ask('SLOWLOG GET', 'SLOWLOG LEN'), [entries, 3]);
  t.match(await client.ask('SLOWLOG GET 1'), [{ length: 1 }]);
  for (const micros of [-1, 3_600_000_000]) {
    slowLog.thresholdMicros = micros;
    t.same(await client.ask('SLOWLOG RESET', 'GET none', 'SLOWLOG GET -1'), ['OK', null, []]);
  }
});

test("a command of a missing type gets Redis's error, and a hint", async (t) => {
  const client = new InProcessClient();
  const types = {
    HSET: 'hashes',
    lpush: 'lists',
    ZAdd: 'sorted sets',
    'JSON.SET': 'JSON documents',
  };
  const unknown = (name: string) => `ERR unknown command '${name}', with args beginning with: 'k' `;
  for (const [name, type] of Object.entries(types)) {
    const hint = `(Conclave stores strings only: ${type} are not supported)`;
    const error = new Error(unknown(name) + hint);
    t.same(await client.ask(`${name} k`, `CONCLAVE.SESSION me 1 ${name} k`), [error, error]);
  }
  t.same(await client.ask('HELO k'), [new Error(unknown('HELO'))]);
});
