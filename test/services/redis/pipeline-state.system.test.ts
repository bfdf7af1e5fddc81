/** A command sees the connection state that the commands before it left, and no later one. */
import { setImmediate as nextRound } from 'node:timers/promises';
import * as fc from 'fast-check';
import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { InProcessClient, TRACKING_BYTES } from './in-process.js';

const OF_KEYS = [
  ...['MSET a 1 b 2 c 3 d 4', 'MSET a 5 d 6', 'MGET a b c d', 'DEL a b c', 'EXISTS a b c d'],
  ...['INCR a', 'GET b', 'GET none', 'DBSIZE', 'FLUSHDB', 'MEMORY USAGE a', 'SCAN 0 MATCH a'],
  'CONCLAVE.SESSION me 1 MSET b 7 c 8',
];
const OF_CONNECTION = [
  ...['SELECT 0', 'SELECT 1', 'SELECT 2', 'HELLO 2', 'HELLO 3', 'AUTH default any', 'ROLE'],
  ...['CLIENT SETNAME x', 'CLIENT SETNAME y', 'CLIENT GETNAME', 'CLIENT TRACKINGINFO', 'PING'],
  ...['CLIENT TRACKING ON', 'CLIENT TRACKING OFF', 'UNWATCH'],
];
const OTHERS = ['CLIENT REPLY OFF', 'CLIENT REPLY ON', 'CLIENT REPLY SKIP', 'RESET', 'WATCH a'];
/** Shows what is left in each database. */
const EPILOGUE = ['RESET', ...[0, 1, 2].flatMap((db) => [`SELECT ${db}`, 'MGET a b c d'])];

const transaction = fc
  .array(fc.constantFrom('INCR a', 'GET none', 'MEMORY USAGE a', ...OF_CONNECTION), {
    maxLength: 4,
  })
  .map((lines) => ['MULTI', ...lines, 'EXEC']);
const single = (lines: readonly string[]) => fc.constantFrom(...lines).map((line) => [line]);
const pipelines = fc
  .array(fc.oneof(single(OF_KEYS), single([...OF_CONNECTION, ...OTHERS]), transaction), {
    minLength: 10,
    maxLength: 25,
  })
  .map((parts) => [...parts.flat(), ...EPILOGUE]);

for (const groups of ['one group', 'several groups'] as const) {
  test(`pipeline: with ${groups}, it is answered like its commands sent one by one`, async (t) => {
    const property = fc.property(pipelines, async (lines) => {
      const [serial, pipelined] = [new InProcessClient(groups), new InProcessClient(groups)];
      let expected = '';
      for (const line of lines) {
        serial.send(line);
        expected += await serial.receive();
      }
      pipelined.send(...lines);
      const received = await pipelined.receive();
      if (received !== expected) throw new Error(JSON.stringify({ received, expected }));
    });
    await t.resolves(fc.assert(property, { numRuns: 60, seed: 1 }));
  });
}

test('pipeline: a later SELECT does not move a multi-key command to its database', async (t) => {
  const client = new InProcessClient('several groups');
  await client.ask('MSET a 1 b 2 c 3 d 4', 'SELECT 1');
  t.same(await client.ask('DBSIZE', 'DEL a b c d', 'SELECT 0', 'DBSIZE'), [0, 0, 'OK', 4]);
});

test('pipeline: HELLO in a transaction changes the protocol from its own reply on', async (t) => {
  const client = new InProcessClient();
  client.send('GET none', 'MULTI', 'GET none', 'HELLO 3', 'GET none', 'EXEC');
  t.match(await client.receive(), /^\$-1\r\n.*\*3\r\n\$-1\r\n%8\r\n.*\r\n_\r\n$/s);
});

test('pipeline: only the commands between AUTH and RESET are authenticated', async (t) => {
  const client = new InProcessClient('several groups');
  const isPassword = (word: Uint8Array) => Buffer.from(word).toString() === 'secret';
  Object.assign(client.services, { isPassword });
  Object.assign(client.services.input, { passwordDigest: new Uint8Array(32) });
  const lines = ['RESET', 'MSET a 1 b 1', 'AUTH secret', 'MSET c 2 d 2', 'RESET', 'DEL c d'];
  const refused = { message: /^NOAUTH/ };
  t.match(await client.ask(...lines), ['RESET', refused, 'OK', 'OK', 'RESET', refused]);
  t.same(await client.ask('AUTH secret', 'MGET a b c d'), ['OK', [null, null, '2', '2']]);
});

async function trackingClient(...lines: readonly string[]): Promise<InProcessClient> {
  const client = new InProcessClient();
  await client.ask('HELLO 3', ...lines);
  return client;
}

test('tracking: a read is tracked if the commands before it say so', async (t) => {
  const cases: readonly (readonly [lines: string, isTracked: boolean])[] = [
    ['GET k/CLIENT TRACKING ON', false],
    ['MULTI/INCR a/CLIENT TRACKING ON/EXEC/GET k', true],
    ['MULTI/CLIENT TRACKING ON/GET k/EXEC', true],
    ['CLIENT TRACKING ON OPTIN/CLIENT CACHING YES/MULTI/PTTL k/GET k/EXEC', true],
    ['CLIENT TRACKING ON OPTIN/CLIENT CACHING YES/GET a/GET k', false],
    ['CLIENT TRACKING ON OPTOUT/CLIENT CACHING NO/GET k', false],
    ['CLIENT TRACKING ON OPTOUT/CLIENT CACHING NO/MULTI/DISCARD/GET k', true],
    ['CLIENT TRACKING ON OPTOUT/CLIENT CACHING NO/NOSUCH/GET k', true],
  ];
  for (const [lines, isTracked] of cases) {
    const client = await trackingClient();
    client.send(...lines.split('/'));
    const before = await client.receive();
    client.services.tracking.changed(Buffer.from('k'));
    t.equal((before + (await client.receive())).includes('invalidate'), isTracked, lines);
  }
});

test('tracking: a key that changes while a pipeline is answered in parts is invalidated last', async (t) => {
  const client = await trackingClient(`SET {k}long ${'x'.repeat(600_000)}`, 'SET k old');
  await client.ask('CLIENT TRACKING ON');
  client.send('GET {k}long', 'GET {k}long', 'GET {k}long', 'GET k');
  await nextRound();
  client.services.tracking.changed(Buffer.from('k'));
  client.shards.answer(stream(1, 'part'));
  const text = await client.receive();
  t.ok(text.lastIndexOf('invalidate') > text.lastIndexOf('old'));
});

test('tracking: keys beyond the size of the table are invalidated after their replies', async (t) => {
  const client = await trackingClient('CLIENT TRACKING ON');
  const keys = Array.from({ length: 30 }, (_, at) => `${at}`.padEnd(TRACKING_BYTES / 10, 'x'));
  const replies = await client.ask(['MGET', ...keys]);
  const [values, [push, evicted] = []] = replies as readonly (readonly string[])[];
  t.same([values?.length, push], [keys.length, 'invalidate']);
  const kept = [...(client.connection.state.tracked?.keys ?? [])];
  t.ok(kept.length > 0 && kept.join('').length <= TRACKING_BYTES);
  t.ok([...(evicted ?? []), ...kept].join() === keys.join(), 'each key is evicted or kept');
});
