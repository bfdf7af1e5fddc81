/** `conclave admin` against servers that split their replies or are not Conclave. */
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { t as file, test } from 'tap';
import { askServer } from '../../../src/services/redis/admin/admin-client.js';
import { ReplyReader } from '../../../src/services/redis/protocol/reply-reader.js';
import { eachChunk, listening, writeCut } from '../../cut-streams.js';
import { conclaveHere } from '../../tools/cli/in-process.js';

file.setTimeout(0);

const host = '127.0.0.1';
const never = new AbortController().signal;

test('admin client: a reply is reassembled from any number of chunks', async (t) => {
  const status = JSON.stringify({ names: Array.from({ length: 3000 }, (_, at) => `é😀${at}`) });
  const received: string[] = [];
  const server = createServer((socket) => {
    const asked = new ReplyReader();
    void eachChunk(socket, async (chunk) => {
      asked.push(chunk);
      const words = asked.next()?.toString();
      if (words === undefined) return;
      received.push(words);
      const answer = words.includes('AUTH') ? '+OK' : `$${Buffer.byteLength(status)}\r\n${status}`;
      await writeCut(socket, Buffer.from(`${answer}\r\n`), 'answer');
    });
  });
  const port = await listening(t, server);
  t.equal(await askServer({ host, port, password: 'é' }, ['status'], never), status);
  t.same(received, [
    '*2\r\n$4\r\nAUTH\r\n$2\r\né\r\n',
    '*2\r\n$14\r\nCONCLAVE.ADMIN\r\n$6\r\nstatus\r\n',
  ]);
});

test('admin client: an invalid reply is an error', async (t) => {
  const cases: readonly (readonly [string, { code: string; message?: RegExp | string }])[] = [
    ['HTTP/1.1 400 Bad Request\r\n\r\n', { code: 'UNREACHABLE', message: /not a Conclave server/ }],
    [':1\r\n', { code: 'UNREACHABLE' }],
    ['$-1\r\n', { code: 'UNREACHABLE' }],
    ['$5\r\nhal', { code: 'CLOSED', message: /may have been made/ }],
    ['-LAST_GROUP it is the last\r\n', { code: 'LAST_GROUP', message: 'it is the last' }],
    ['-INPUT no such number\r\n', { code: 'INPUT', message: 'no such number' }],
    ['-NOPERM first\r\n', { code: 'REFUSED', message: 'NOPERM first' }],
  ];
  for (const [answer, refusal] of cases) {
    const server = createServer((socket) => socket.once('data', () => socket.end(answer)));
    const port = await listening(t, server);
    await t.rejects(askServer({ host, port }, ['join', '3'], never), refusal, answer);
  }
  const silent = createServer();
  const port = await listening(t, silent);
  const controller = new AbortController();
  const asked = askServer({ host, port }, ['status'], controller.signal);
  const [socket] = (await once(silent, 'connection')) as [Socket];
  const reason = new Error('stopped');
  controller.abort(reason);
  await t.rejects(asked, reason);
  await once(socket.resume(), 'close');
  await t.rejects(askServer({ host, port }, ['status'], controller.signal), reason, 'not begun');
});

test('admin status: a group whose leader this server does not reach is named', async (t) => {
  const replica = (node: string, isAlive: boolean, isLeader = false) => ({
    node,
    isAlive,
    isLeader,
  });
  const groups = [
    { group: 1, shards: [0], replicas: [replica('a', true, true)] },
    { group: 2, shards: [1], replicas: [replica('b', true), replica('c', false)] },
  ];
  const status = JSON.stringify({ groups, configuration: 1, disk: null });
  const server = createServer((socket) => {
    socket.once('data', () => socket.end(`$${status.length}\r\n${status}\r\n`));
  });
  const { stdout } = await conclaveHere([
    'admin',
    '--port',
    `${await listening(t, server)}`,
    'status',
  ]);
  t.same(stdout.match(/^no leader.*/gm), [
    'no leader of group 2 is reachable from this server: 1 of 2 replicas are up',
  ]);
});
