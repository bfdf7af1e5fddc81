import { t as file, test } from 'tap';
import { answersOf, differencesOf, rightAnswers } from './differential/deep-pipelines.js';
import { FAULTS, faulty } from './differential/faulty-link.js';
import { startServed } from './differential/served.js';
import { startRedis, whyNoRedis } from './differential/servers.js';
import { asArray } from './wire-client.js';

file.setTimeout(0);

/** How often a large value is read, before and after a write. */
const READS = 25;

/** `SEED=7 COMMANDS=10000` runs that one, with so many commands of each client. */
const seed = Number(process.env['SEED'] ?? 1);
const commands = Number(process.env['COMMANDS'] ?? 250);
const load = { seed, clients: 6, commands, valueBytes: 200_000 };

const ours = await startServed({});
file.teardown(() => ours.stop());

test('pipelines: hundreds of requests in flight per client are answered in order, whichever side is slow', async (t) => {
  t.same(differencesOf(await answersOf(ours, load), await rightAnswers(load)), [], `SEED=${seed}`);
});

test('pipelines: real Redis gives the same replies', { skip: whyNoRedis() ?? false }, async (t) => {
  const redis = await startRedis();
  t.teardown(() => redis.stop());
  t.same(differencesOf(await answersOf(redis, load), await rightAnswers(load)), [], `SEED=${seed}`);
});

test('pipelines: the check detects overtaking, loss, duplication and reordering', async (t) => {
  for (const [at, fault] of FAULTS.entries()) {
    const other = { seed: 1_000_000 + at, clients: 3, commands: 120, valueBytes: 10_000 };
    const answers = await answersOf(faulty(ours, fault), other);
    t.not(differencesOf(answers, await rightAnswers(other)).length, 0, fault);
  }
});

test('pipelines: reads of large values are answered when interleaved with writes', async (t) => {
  const value = Buffer.alloc(1024 * 1024, 'x');
  const read = asArray(['GET', 'large']);
  const [socket, chunks] = [await ours.open(), [] as Buffer[]];
  socket.write(asArray(['SET', 'large', value]));
  for (const word of ['1', '2']) {
    socket.write(asArray(['APPEND', 'n{large}', word]));
    for (let left = READS; left > 0; left--) socket.write(read);
  }
  socket.write('QUIT\r\n');
  for await (const chunk of socket) chunks.push(chunk as Buffer);
  const bulk = Buffer.concat([Buffer.from(`$${value.byteLength}\r\n`), value, Buffer.from('\r\n')]);
  const bulks = Array<Buffer>(READS).fill(bulk);
  const [ok, one, two] = ['+OK\r\n', ':1\r\n', ':2\r\n'].map((it) => Buffer.from(it));
  const expected = [ok, one, ...bulks, two, ...bulks, ok] as Buffer[];
  t.ok(Buffer.concat(chunks).equals(Buffer.concat(expected)));
});
