/** A sequence of operator actions and mistakes on the servers of one cluster. */
import { rmSync } from 'node:fs';
import { t as file, type Test, test } from 'tap';
import { askPlace } from '../../../src/runtime/gateway/questions.js';
import { SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, Fleet, freePorts } from './fleet.js';
import { Writers } from './writers.js';

file.setTimeout(0);

const NAMES = ['a', 'b', 'c'];

async function membersAt(port: number): Promise<string[]> {
  const servers = JSON.parse(String(await ask(port, 'CONCLAVE.ADMIN', 'servers')));
  return servers.map(({ server }: { server: string }) => server);
}

async function stopInTurn(t: Test, fleet: Fleet): Promise<void> {
  const writers = new Writers();
  const wires = NAMES.map((name) => new WireClient(fleet.get(name).port));
  for (const wire of wires) void writers.write(wire);
  for (const name of NAMES) {
    await writers.progress();
    t.equal(await fleet.get(name).end('SIGTERM'), 0);
    await writers.progress();
    const wire = new WireClient(await fleet.start(name).ready());
    wires.push(wire);
    void writers.write(wire);
  }
  await writers.progress();
  for (const wire of wires) wire.close();
  const { port } = fleet.get('a');
  t.same(writers.failures, [], `the longest gap: ${writers.gapMs} ms`);
  t.same(await writers.lost((...words) => ask(port, ...words)), []);
  t.same(await membersAt(port), NAMES);
}

async function addUnreachable(t: Test, fleet: Fleet): Promise<void> {
  const [nowhere] = await freePorts(1);
  const a = fleet.get('a');
  // The request of a server with a wrong --advertise.
  const question = { type: 'join', name: 'd', place: `127.0.0.1:${nowhere}`, disk: 'new' };
  const place = { host: '127.0.0.1', port: fleet.peerPorts.get('a') as number };
  await askPlace(new SocketTransport(undefined), place, question, 600_000);
  await a.until(() => /server d.*connection refused/.test(a.stderr));
  t.same(await membersAt(a.port), [...NAMES, 'd']);
  await fleet.get('b').end('SIGKILL');
  t.equal(await ask(a.port, 'SET', 'other', 'value'), 'OK', 'it counts in no quorum');
  t.equal(await ask(a.port, 'CONCLAVE.ADMIN', 'remove', 'd'), 'OK');
  await until(async () => `${await membersAt(fleet.get('c').port)}` === 'a,b,c');
}

async function wipeTwo(t: Test, fleet: Fleet): Promise<void> {
  await ask(fleet.get('a').port, 'SET', 'key', 'value');
  await fleet.killAll();
  rmSync(fleet.dataOf('a'), { recursive: true });
  fleet.setAside('b');
  const empty = ['a', 'b'].map((name) => fleet.start(name));
  const missing = `${fleet.peerPorts.get('c')}: connection refused`;
  for (const it of empty) await it.until(() => it.stderr.includes(missing));
  const third = fleet.start('c');
  for (const it of empty) await it.until(() => it.stderr.includes('another data directory'));
  t.same(
    empty.map(({ port }) => port),
    [0, 0],
    'they serve nothing, and do not outvote the third',
  );
  await fleet.get('b').end('SIGKILL');
  fleet.putBack('b');
  fleet.start('b');
  t.equal(await ask(await third.ready(), 'GET', 'key'), 'value', 'which only the third had');
}

test('serve --join: restarts, unreachable servers and lost disks', async (t) => {
  const fleet = await Fleet.of(t, NAMES);
  await fleet.startAll();
  await t.test('no request fails during a rolling restart', (t) => stopInTurn(t, fleet));
  await t.test('an unreachable server is added and removed', (t) => addUnreachable(t, fleet));
  await t.test('two of three servers are wiped and start first', (t) => wipeTwo(t, fleet));
});
