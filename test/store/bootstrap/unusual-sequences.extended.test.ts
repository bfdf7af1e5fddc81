/** Operators do not start servers in the order of the manual, and they change their minds. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import type { ServerReport } from '../../../src/store/topology/server-report.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, Fleet, freePorts, ServerProcess } from './fleet.js';

file.setTimeout(0);

const admin = (port: number, ...words: string[]) => ask(port, 'CONCLAVE.ADMIN', ...words);

async function serversAt(port: number): Promise<readonly ServerReport[]> {
  return JSON.parse(String(await admin(port, 'servers')));
}

async function emptyOnesFirst(t: Test, fleet: Fleet, list: string): Promise<void> {
  const alone = fleet.startAlone('a');
  await ask(await alone.ready(), 'SET', 'key', 'value');
  await alone.end('SIGTERM');
  const empty = ['b', 'c'].map((name) => fleet.start(name, { list }));
  for (const it of empty) await it.until(() => it.stderr.includes('waiting for other servers'));
  const [port = 0] = await Promise.all(
    [fleet.start('a', { list }), ...empty].map((it) => it.ready()),
  );
  t.same((await serversAt(port)).map(({ server }) => server).sort(), ['a', 'b', 'c']);
  await until(async () => {
    const isWhole = ({ replicas }: ServerReport) =>
      replicas.length === 2 && replicas.every((it) => it.includes('@'));
    return (await serversAt(port)).every(isWhole);
  });
  for (const name of ['a', 'b', 'c']) {
    const wire = new WireClient(fleet.get(name).port);
    t.equal(await wire.ask('GET', 'key'), 'value', 'at once, though all replicas are new to it');
    wire.close();
  }
}

async function foundAgain(t: Test, fleet: Fleet, list: string): Promise<void> {
  const { port } = fleet.get('a');
  const ofB = async () => (await serversAt(port)).find(({ server }) => server === 'b');
  const before = (await ofB())?.replicas ?? [];
  await fleet.get('b').end('SIGKILL');
  await until(async () => (await admin(port, 'replace', 'b', 'b')) === 'OK');
  await fleet.start('b', { list }).ready();
  await until(async () => (await ofB())?.replicas.every((it) => !before.includes(it)) === true);
  await fleet.get('b').end('SIGKILL');
  fleet.setAside('b');
  const empty = fleet.start('b', { list });
  await empty.until(() => empty.port > 0 || empty.stderr.includes('admin replace b b'));
  t.equal(empty.port, 0, 'the order is used up: its new replicas have voted');
  await empty.end('SIGKILL');
  fleet.putBack('b');
  await fleet.start('b', { list }).ready();
}

async function joinTwice(t: Test, fleet: Fleet, list: string): Promise<void> {
  const first = fleet.start('d', { list });
  const port = await first.ready();
  await until(async () => (await serversAt(port)).every(({ isConnected }) => isConnected));
  t.equal(await admin(port, 'replace', 'd', 'a'), 'OK', 'a server can be asked to remove itself');
  t.equal(await first.ended, 0);
  rmSync(fleet.dataOf('d'), { recursive: true });
  t.equal(await ask(await fleet.start('d', { list }).ready(), 'GET', 'key'), 'value');
  await fleet.get('d').end('SIGKILL');
  // As when it is killed between the two files that it writes when it is let in.
  rmSync(join(fleet.dataOf('d'), 'cluster.json'));
  t.equal(await ask(await fleet.start('d', { list }).ready(), 'GET', 'key'), 'value');
}

async function otherPlace(t: Test, fleet: Fleet, list: string): Promise<void> {
  await fleet.get('d').end('SIGKILL');
  const [port] = await freePorts(1);
  const moved = new ServerProcess([
    ...['--join', list, '--peer-port', `${port}`, '--advertise', `127.0.0.1:${port}`],
    ...['--data', fleet.dataOf('d'), '--port', '0', '--no-http'],
  ]);
  t.teardown(() => moved.end('SIGKILL'));
  t.equal(await ask(await moved.ready(), 'GET', 'key'), 'value');
}

test('serve --join: unusual sequences of operations', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c', 'd']);
  const list = fleet.list.split(',').slice(0, 3).join();
  const steps = {
    'a store can grow onto servers that started before it': emptyOnesFirst,
    'a replaced disk reappears, and is lost again': foundAgain,
    'a server that was removed rejoins under the same name': joinTwice,
    'a member that is not in its own --join list moves to another address': otherPlace,
  };
  for (const [claim, step] of Object.entries(steps)) {
    await t.test(claim, (t) => step(t, fleet, list));
  }
});
