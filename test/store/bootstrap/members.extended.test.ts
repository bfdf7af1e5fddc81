/** Adding and removing servers while the store serves requests. */
import { rmSync } from 'node:fs';
import { t as file, test } from 'tap';
import type { ServerReport } from '../../../src/store/topology/server-report.js';
import { conclave } from '../../tools/cli/child.js';
import { until } from '../../until.js';
import { ask, Fleet } from './fleet.js';

file.setTimeout(0);

interface Status {
  readonly groups: readonly { readonly replicas: readonly { readonly node: string }[] }[];
}

/** Where the replicas of group 1 are, as a server says. */
async function placesOf(port: number): Promise<string[]> {
  const status = JSON.parse(String(await ask(port, 'CONCLAVE.STATUS'))) as Status;
  return (status.groups[0]?.replicas ?? []).map(({ node }) => node.split('@')[1] ?? '').sort();
}

test('serve --join: a store of one server grows to three while it is written to', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  const alone = fleet.startAlone('a');
  const port = await alone.ready();
  t.equal(await ask(port, 'SET', 'old', 'kept'), 'OK');
  t.equal(await alone.end('SIGTERM'), 0);

  const first = await fleet.start('a').ready();
  t.equal(await ask(first, 'GET', 'old'), 'kept', 'it opens as a cluster of one');
  const shown = await conclave(['admin', '--port', `${first}`, 'servers']);
  t.match(shown.stdout, /^a must not stop/m);
  t.equal(await ask(first, 'CONCLAVE.ADMIN', 'transfer', '1', 'g1n2@a'), 'OK', 'as status says it');
  let count = 0;
  let isOver = false;
  const writing = (async () => {
    while (!isOver) await ask(first, 'SET', `key-${++count}`, 'written');
  })();
  await fleet.start('b').ready();
  const third = await fleet.start('c').ready();
  await until(async () => `${await placesOf(third)}` === 'a,b,c');
  isOver = true;
  await writing;

  await fleet.get('a').end('SIGKILL');
  t.equal(await ask(third, 'DBSIZE'), count + 1, 'nothing is lost with the first one');
  t.equal(await ask(third, 'GET', 'old'), 'kept');
});

test('admin: a server that lost its data is refused until an operator replaces it', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  await fleet.startAll();
  const { port } = fleet.get('a');
  await ask(port, 'SET', 'key', 'value');
  await fleet.get('b').end('SIGKILL');
  rmSync(fleet.dataOf('b'), { recursive: true });
  const empty = fleet.start('b');
  await empty.until(() => empty.stderr.includes('conclave admin replace b b'));
  const admin = (...words: string[]) => ask(port, 'CONCLAVE.ADMIN', ...words);
  t.match(await admin('drain', 'b'), { message: /no other server is free/ });
  t.equal(await admin('replace', 'b', 'b'), 'OK');
  t.equal(await ask(await empty.ready(), 'GET', 'key'), 'value');
  await until(async () => {
    const servers = JSON.parse(String(await admin('servers'))) as readonly ServerReport[];
    const b = servers.find(({ server }) => server === 'b');
    return b?.replicas.join() === 'c4@b,g1n4@b';
  });
  await fleet.get('a').end('SIGKILL');
  t.equal(await ask(empty.port, 'GET', 'key'), 'value', 'its new replicas count');
});

test('admin: a fourth server replaces one that leaves', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c', 'd']);
  const list = fleet.list.split(',').slice(0, 3).join();
  const founders = ['a', 'b', 'c'].map((name) => fleet.start(name, { list }));
  await Promise.all(founders.map((it) => it.ready()));
  const joined = fleet.start('d', { list });
  const port = await joined.ready();
  await ask(port, 'SET', 'key', 'value');
  t.equal(await ask(port, 'CONCLAVE.ADMIN', 'replace', 'a', 'd'), 'OK');
  const servers = JSON.parse(String(await ask(port, 'CONCLAVE.ADMIN', 'servers')));
  t.same(
    servers.map(({ server, replicas }: ServerReport) => [server, replicas.length]),
    [
      ['b', 2],
      ['c', 2],
      ['d', 2],
    ],
  );
  await fleet.get('a').end('SIGKILL');
  await fleet.get('b').end('SIGKILL');
  t.equal(await ask(port, 'GET', 'key'), 'value');
});
