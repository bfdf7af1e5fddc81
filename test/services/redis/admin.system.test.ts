/** Groups, replicas and shards of a running server are changed by `conclave admin`. */
import { t as file, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { conclave } from '../../tools/cli/child.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

const server = await startServer({
  ...{ groups: 2, replicas: 1, memory: true },
  ...{ port: 0, password: 'secret' },
});
file.teardown(() => server.close());

const client = new WireClient(server.port);
await client.ask('AUTH', 'secret');

const admin = async (words: string): Promise<string> => {
  const asked = new WireClient(server.port);
  await asked.ask('AUTH', 'secret');
  const reply = await asked.ask('CONCLAVE.ADMIN', ...words.split(' '));
  asked.close();
  return reply instanceof Error ? reply.message : String(reply);
};

interface Queried {
  readonly number: number;
  readonly isComplete: boolean;
  readonly groups: readonly { readonly group: number; readonly shards: readonly number[] }[];
}

const query = async (): Promise<Queried> => JSON.parse(await admin('query'));

test('admin: groups join and leave without data loss', async (t) => {
  for (let at = 0; at < 50; at++) await client.ask('SET', `k${at}`, `${at}`);
  t.equal(await admin('join 3 4:2'), 'OK');
  t.match(await query(), { number: 2, isComplete: true, groups: { length: 4 } });
  t.equal(server.groups.at(-1)?.nodes.length, 2);
  t.equal(await admin('move 0,15 3'), 'OK');
  const [, , third] = (await query()).groups;
  t.ok(third?.shards.includes(0) && third.shards.includes(15));
  t.equal(await admin('leave 1 4'), 'OK');
  t.match(await query(), { number: 4, groups: [{ group: 2 }, { group: 3 }] });
  t.equal(await client.ask('DBSIZE'), 50);
  for (let at = 0; at < 50; at++) t.equal(await client.ask('GET', `k${at}`), `${at}`);
});

test('admin: a group gets another member and loses one while it serves', async (t) => {
  t.equal(await admin('add-replica 2'), 'OK');
  const [, second] = server.groups.find(({ gid }) => gid === 2)?.nodes ?? [];
  t.equal(await admin(`transfer 2 ${second}`), 'OK');
  t.equal(await server.leader(2), second);
  t.equal(await admin('remove-replica 2 g2n1'), 'OK');
  t.equal(await admin('snapshot 2'), 'OK');
  t.equal(await client.ask('DBSIZE'), 50);
});

test('admin: repeated and impossible commands change nothing', async (t) => {
  const before = await query();
  const cases: readonly (readonly [string, string | RegExp])[] = [
    ['join 3', 'OK'],
    ['join 3:5', 'GROUP_EXISTS group 3 already exists'],
    ['leave 1', 'OK'],
    ['add-replica 2 1', 'OK'],
    ['add-replica 2 3', /^ERR group 2 grows by one replica at a time/],
    ['remove-replica 2 g2n1', 'OK'],
    ['leave 9', 'UNKNOWN_GROUP there is no group 9'],
    ['leave 2 3', /^LAST_GROUP /],
    ['move 1 9', 'UNKNOWN_GROUP there is no group 9'],
    ['move 16 3', /^UNKNOWN_SHARD /],
    ['transfer 2 nobody', /^ERR group 2 has no replica 'nobody'/],
    ['remove-replica 3 g3n1', /^ERR 'g3n1' is the last replica/],
    ['snapshot 9', /^UNKNOWN_GROUP /],
    ['query 99', /^INPUT /],
    ['join', /^ERR wrong number of arguments for 'join'; usage: join GID/],
    ['join 0', /^ERR '0' is not a valid group/],
    ['join 5:0', /^ERR '5:0': a group has 1 to 9 replicas/],
    ['move 1,1 3', /^ERR '1' is named twice/],
    ['move x 3', /^ERR 'x' is not the number of a shard/],
    ['nope', /^ERR unknown verb 'nope'; there are: status, join/],
  ];
  for (const [words, expected] of cases) t.match(await admin(words), expected, words);
  t.same(await query(), before);
  const both = await Promise.all([admin('join 7'), admin('join 7')]);
  t.same(both.sort(), ['OK', 'OK'], 'overlapping commands both succeed');
});

test('admin: the CLI runs the same commands', async (t) => {
  const port = ['--port', String(server.port)];
  const [status, refused, wrong, unreachable] = await Promise.all([
    conclave(['admin', ...port, 'status']),
    conclave(['admin', ...port, 'leave', '9', '--json']),
    conclave(['admin', ...port, 'mvoe', '1', '2']),
    conclave(['admin', '--port', '1', 'status']),
  ]);
  t.match(status, { code: 0, stdout: /^group +replica +state .*\n +2 +g2n2 +leader/ });
  t.match(refused, { code: 1 });
  t.match(JSON.parse(refused.stdout), { error: { code: 'UNKNOWN_GROUP' } });
  t.match(wrong, { code: 2, stderr: /unknown verb 'mvoe'/ });
  t.match(unreachable, { code: 1, stderr: /no server answers at 127\.0\.0\.1:1/ });
});
