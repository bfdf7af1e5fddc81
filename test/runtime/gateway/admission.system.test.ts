/** Connections to a server's cluster port from clients that are not members. */
import { cpSync, readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { basename, join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { t as file, test } from 'tap';
import type { ServerEvent } from '../../../src/index.js';
import { until } from '../../until.js';
import { Authority, NO_OPENSSL } from './certificates.js';
import { ECHO, pairOf, serverOf } from './pair.js';

file.setTimeout(0);

type Server = Awaited<ReturnType<typeof serverOf>>;

const says = (text: RegExp) => (event: ServerEvent) => text.test(event.reason ?? '');

/** Resolves when `b` has answered `a`. */
async function talk({ a, b }: { a: Server; b: Server }): Promise<void> {
  await b.system.spawn({ name: 'echo', module: ECHO });
  await a.system.servers.connected('b');
  await a.system
    .endpoint('me')
    .request({ to: 'echo@b', kind: 'custom', payload: Uint8Array.of(1) });
}

test('admission: a copy that ran at the same time as its original is refused until it is admitted', async (t) => {
  const folder = t.testdir();
  const dataOf = (name: string) => ({ dataDir: join(folder, name) });
  const a = await serverOf(t, 'a', dataOf('a'));
  const original = await serverOf(t, 'b', { ...dataOf('b'), peers: { a: a.place } });
  a.system.servers.add('b', original.place);
  await a.system.servers.connected('b');
  cpSync(join(folder, 'b'), join(folder, 'copy'), {
    recursive: true,
    filter: (path) => !/lock/i.test(basename(path)),
  });
  const refusedCopy = async (options = {}): Promise<Server> => {
    const copy = await serverOf(t, 'b', { ...dataOf('copy'), ...options });
    const refused = copy.next(says(/outdated copy.*admin replace b b/));
    copy.system.servers.add('a', a.place);
    await refused;
    return copy;
  };
  const concurrentCopy = await refusedCopy();
  await t.resolves(talk({ a, b: original }), 'the original keeps running');
  await Promise.all([concurrentCopy, original, a].map(({ system }) => system.close()));

  const peers = { b: original.place };
  const again = await serverOf(t, 'a', { ...dataOf('a'), listen: a.place, peers });
  const instead = await refusedCopy({ listen: original.place });
  again.system.servers.forget('b');
  await t.resolves(talk({ a: again, b: instead }));
});

test('admission: two clusters with overlapping lists refuse each other and keep serving', async (t) => {
  const [red, blue] = [await pairOf(t, { cluster: 'red' }), await pairOf(t, { cluster: 'blue' })];
  const refusals = [red, blue].map(({ a }) => a.next(says(/cluster/)));
  red.a.system.servers.add('c', blue.b.place);
  blue.a.system.servers.add('c', red.b.place);
  t.match(await Promise.all(refusals), [
    { server: 'c', reason: /cluster 'blue', not 'red'/ },
    { server: 'c', reason: /cluster 'red', not 'blue'/ },
  ]);
  await t.resolves(Promise.all([red, blue].map(talk)));
});

test('admission: a TLS port rejects unauthenticated connections', {
  skip: NO_OPENSSL,
}, async (t) => {
  const folder = t.testdir();
  const certs = new Authority(join(folder, 'ca')).issue(join(folder, 'good'));
  const other = new Authority(join(folder, 'other')).issue(join(folder, 'wrong'));
  const pair = await pairOf(t, { certs });
  const { servers } = pair.b.system;
  const place = { host: '127.0.0.1', port: servers.port, ca: readFileSync(join(certs, 'ca.crt')) };
  const [wrong, right] = [other, certs].map((it) => {
    return {
      cert: readFileSync(join(it, 'server.crt')),
      key: readFileSync(join(it, 'server.key')),
    };
  });
  const ways: (() => Socket)[] = [
    () => connect(place),
    ...[{}, wrong, right].map((credentials) => () => connectTls({ ...place, ...credentials })),
  ];
  const words = ['', 'GET / HTTP/1.1\r\n\r\n', Buffer.from([0xff, 0xff, 0xff, 0xff, 0])];
  const visits = ways.flatMap((dial) =>
    words.map((word) => {
      const socket = dial().on('error', () => {});
      socket.resume().write(word);
      return new Promise((resolve) => socket.once('close', resolve));
    }),
  );
  await Promise.all(visits);
  await until(async () => (await servers.stats()).strangerCount >= visits.length);
  await t.resolves(talk(pair));
});
