/** Failure hints and lease reads between real server processes. */
import { t as file } from 'tap';
import { repeatTest, test } from '../../repeats.js';
import { ask, Fleet } from './fleet.js';
import { checkResets, NAMES, waitForLeaders } from './resets.js';

file.setTimeout(240_000);

/** No election timeout expires during a test, so only a failure hint can cause an election. */
const HINTS_ONLY = ['--election', '30000', '--heartbeat', '100'];

repeatTest('failover: connection resets under load cause no election', (t) =>
  checkResets(t, 4, ...HINTS_ONLY),
);

test('failover: the leaders of a killed server are replaced without a timeout', async (t) => {
  const fleet = await Fleet.of(t, NAMES, ...HINTS_ONLY);
  await fleet.startAll();
  await ask(fleet.get('a').port, 'SET', 'k', 'before');
  const [group] = await waitForLeaders(fleet.get('a').port);
  const killed = NAMES.find((name) => group?.leader?.endsWith(`@${name}`)) as string;
  const { port } = fleet.get(killed === 'a' ? 'b' : 'a');
  const killedAt = performance.now();
  await fleet.get(killed).end('SIGKILL');
  await waitForLeaders(port);
  t.ok(performance.now() - killedAt < 29_000, 'no election timeout has expired');
  t.equal(await ask(port, 'GETSET', 'k', 'after'), 'before');
});

test('leases: a cluster serves with --lease-reads, and refuses a server without it', async (t) => {
  const fleet = await Fleet.of(t, NAMES, '--lease-reads');
  await fleet.startAll();
  const { port } = fleet.get('a');
  await ask(port, 'SET', 'k', 'before');
  await fleet.get('c').end('SIGKILL');
  const other = fleet.start('c', { words: [] });
  await other.until(() => other.stderr.includes('give all servers the same options'));
  await waitForLeaders(port);
  t.equal(await ask(port, 'GET', 'k'), 'before');
});
