/** Runs the chat example with `conclave run`, and talks to it through real sockets. */
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Test, test } from 'tap';
import { ROOT } from '../../docs/documents.js';
import { conclave, type Ended } from '../../tools/cli/child.js';
import { projectWith } from '../../tools/cli/user-project.js';

interface ChatServer {
  readonly port: number;
  stop(signal: NodeJS.Signals): Promise<Ended>;
}

function startServer(t: Test, cwd: string): Promise<ChatServer> {
  return new Promise<ChatServer>((resolve, reject) => {
    const ended = conclave(['run', 'chat.ts', '--data', 'data', '--no-http', '--json'], {
      cwd,
      env: { PORT: '0' },
      onStdout: (text, kill) => {
        const [, port] = /"type":"listening","port":(\d+)\}/.exec(text) ?? [];
        if (port === undefined) return;
        const stop = (signal: NodeJS.Signals): Promise<Ended> => {
          kill(signal);
          return ended;
        };
        resolve({ port: Number(port), stop });
      },
    });
    ended.then(({ stderr }) => reject(new Error(`the server has ended: ${stderr}`)), reject);
  }).then((server) => {
    t.teardown(() => server.stop('SIGKILL'));
    return server;
  });
}

/** Connects a client, and types its name and its room. */
async function enter({ port }: ChatServer, nameAndRoom: string) {
  const socket = connect(port, '127.0.0.1');
  // A killed server may reset the connection.
  const lines = createInterface({ input: socket })
    .on('error', () => {})
    [Symbol.asyncIterator]();
  const say = (...texts: string[]): void => void socket.write(`${texts.join('\n')}\n`);
  const read = async (count: number): Promise<string[]> => {
    const received: string[] = [];
    while (received.length < count) received.push(String((await lines.next()).value));
    return received;
  };
  await read(1);
  say(nameAndRoom);
  return { say, read, reset: () => socket.resetAndDestroy() };
}

test('examples/chat.ts: clients share a room, which keeps its lines across a kill', async (t) => {
  const cwd = projectWith(t, { 'chat.ts': readFileSync(join(ROOT, 'examples/chat.ts')) });
  const first = await startServer(t, cwd);
  const ada = await enter(first, 'ada red');
  t.same(await ada.read(1), ['ada joins']);
  const eve = await enter(first, 'eve blue');
  t.same(await eve.read(1), ['eve joins']);
  const bob = await enter(first, 'bob red');
  t.same(await bob.read(2), ['ada joins', 'bob joins']);
  bob.say('one', 'two');
  t.same(await ada.read(3), ['bob joins', 'bob: one', 'bob: two']);
  bob.reset();
  eve.say('hello');
  t.same(await eve.read(1), ['eve: hello'], 'a room gets no line of another');
  await first.stop('SIGKILL');

  const second = await startServer(t, cwd);
  const red = await enter(second, 'cy red');
  t.same(await red.read(5), ['ada joins', 'bob joins', 'bob: one', 'bob: two', 'cy joins']);
  const blue = await enter(second, 'not a name');
  t.match(await blue.read(1), [/Type two words/]);
  blue.say('di blue');
  t.same(await blue.read(3), ['eve joins', 'eve: hello', 'di joins']);
  const { stderr } = await second.stop('SIGTERM');
  t.notMatch(stderr, /error|crash|warn/i);
});
