/** The visualizer's sockets with hundreds of messages in flight, split at arbitrary points. */
import { createServer } from 'node:net';
import { t as file, test } from 'tap';
import { ReplyReader } from '../../../src/services/redis/protocol/reply-reader.js';
import { CommandClient } from '../../../src/tools/live/command-client.js';
import { LivePage } from '../../../src/tools/live/live-page.js';
import { cutting, eachChunk, listening, writeCut } from '../../cut-streams.js';
import { ask, BrowserLine } from './browser-line.js';

file.setTimeout(100_000);

const MESSAGES = 400;
/** Some are longer than a piece; all have characters of several bytes. */
const textOf = (at: number): string => `${at}: ${'é😀\r\n$'.repeat(at % 7 === 0 ? 150 : at % 5)}`;

test('command client: hundreds of commands each get their own reply, however the stream is split', async (t) => {
  const server = createServer((socket) => {
    // Commands have the form of replies; each is answered by what it says.
    const commands = new ReplyReader();
    void eachChunk(socket, async (chunk) => {
      commands.push(chunk);
      const answers: Buffer[] = [];
      for (let it = commands.next(); it !== undefined; it = commands.next()) {
        answers.push(Buffer.from(it.subarray(it.indexOf('\n') + 1)));
      }
      await writeCut(socket, Buffer.concat(answers), 'answers');
    });
  });
  const port = await listening(t, server);
  const place = { host: '127.0.0.1', port: await cutting(t, port), password: undefined, shards: 1 };
  const client = new CommandClient(place);
  t.teardown(() => client.close());
  const asked = Array.from({ length: MESSAGES }, (_, at) => client.words([textOf(at)]));
  t.same(
    await Promise.all(asked),
    asked.map((_, at) => textOf(at)),
  );
  await t.rejects(client.line(' \n '), { code: 'INPUT' }, 'an empty line gets no reply');
});

test('live page: messages in both directions arrive complete and in order, however they are split', async (t) => {
  const page = await LivePage.listen({ port: 0 });
  t.teardown(() => page.close());
  const { host, origin, port, hash } = new URL(page.address);
  const address = new URL(`http://127.0.0.1:${await cutting(t, Number(port))}/${hash}`);
  const line = new BrowserLine(address, { host, origin });
  await line.opened();
  line.say({ type: 'token', token: hash.slice('#t='.length) });
  for (let id = 0; id < MESSAGES; id++) {
    line.say({ type: 'do', id, deed: { type: 'command', line: textOf(id) } });
  }
  const answers = await line.until(({ received }) =>
    received.length < MESSAGES ? undefined : received,
  );
  t.same(
    answers.map((it) => (it.type === 'answer' ? it.id : it.type)),
    answers.map((_, id) => id),
  );
  const [direct, ...cut] = await Promise.all([
    ask(new URL(page.address), '/'),
    ...[1, 2, 3].map(() => ask(address, '/', { headers: { host } })),
  ]);
  for (const { status, text } of cut) {
    t.equal(status, 200);
    t.ok(text === direct?.text, `the page of ${text.length} characters`);
  }
});
