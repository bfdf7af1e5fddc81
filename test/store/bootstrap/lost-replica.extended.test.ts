/** A replica that lost its disk has forgotten its votes, so it must never run again. */
import { t as file, test } from 'tap';
import { type Shown, WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, Fleet } from './fleet.js';

file.setTimeout(0);

/** Each attempt waits for a leader for the whole request timeout. */
const ATTEMPTS = 2;

/** The server may close the connection while a group has no leader. */
async function askOnce(port: number, ...words: string[]): Promise<Shown> {
  const wire = new WireClient(port);
  return wire
    .ask(...words)
    .catch((error: Error) => error)
    .finally(() => wire.close());
}

test('servers: a lost replica does not start empty and complete a majority', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  await fleet.startAll();
  const { port } = fleet.get('a');
  const admin = (...words: string[]) => askOnce(port, 'CONCLAVE.ADMIN', ...words);
  await ask(port, 'SET', 'key', 'before');
  // With the controller on a alone, b can be admitted again while c is down.
  for (const node of ['c2@b', 'c3@c']) t.equal(await admin('remove-replica', '0', node), 'OK');

  await fleet.get('b').end('SIGKILL');
  fleet.setAside('b');
  await until(async () => (await admin('replace', 'b', 'b')) === 'OK');
  await fleet.get('c').end('SIGKILL');
  const empty = fleet.start('b');
  await until(async () => {
    const reply = await admin('servers');
    if (typeof reply !== 'string') return false;
    const servers: { server: string; isConnected: boolean }[] = JSON.parse(reply);
    return servers.some(({ server, isConnected }) => server === 'b' && isConnected);
  });

  // Group 1 has only its replica on a left. An empty g1n2@b would give it a majority.
  for (let refusals = 0; refusals < ATTEMPTS;) {
    const reply = await askOnce(port, 'SET', 'other', 'without a majority');
    if (reply === 'OK') return void t.fail('a write was committed with the lost replica');
    if (/No leader answered/.test(String(reply))) refusals++;
  }

  await fleet.start('c').ready();
  t.equal(await ask(await empty.ready(), 'GET', 'key'), 'before');

  await empty.end('SIGKILL');
  fleet.putBack('b');
  for (const start of ['learns it from its peers', 'reads it from its own files']) {
    const old = fleet.start('b');
    t.equal(await old.ended, 2, `the replaced disk is refused when it ${start}`);
    t.match(old.stderr, "server 'b' was removed from its cluster");
  }
});
