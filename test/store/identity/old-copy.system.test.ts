/** A follower's data directory is replaced by a copy that was taken while the follower ran. */
import { cpSync, lstatSync } from 'node:fs';
import { t as file, test } from 'tap';
import { until } from '../../until.js';
import { ask, Fleet } from '../bootstrap/fleet.js';

file.setTimeout(0);

const NAMES = ['a', 'b', 'c'];

async function leaderAt(port: number): Promise<string> {
  await ask(port, 'GET', 'any');
  const { groups } = JSON.parse(String(await ask(port, 'CONCLAVE.STATUS')));
  return groups[0].leader?.split('@')[1] ?? leaderAt(port);
}

test('servers: a follower restored from an old copy is repaired, and reported', async (t) => {
  // A long election timeout keeps the leader, which has the evidence, on a busy machine too.
  const fleet = await Fleet.of(t, NAMES, '--election', '2000');
  await fleet.startAll();
  const leader = fleet.get(await leaderAt(fleet.get('a').port));
  const [victim = '', third = ''] = NAMES.filter((name) => fleet.get(name) !== leader);

  fleet.get(victim).child.kill('SIGSTOP');
  await until(async () => fleet.get(victim).isPaused);
  const filter = (path: string): boolean => !lstatSync(path).isSocket();
  cpSync(fleet.dataOf(victim), fleet.dataOf(`${victim}-aside`), { recursive: true, filter });
  fleet.get(victim).child.kill('SIGCONT');

  // Without the third server, every write needs the victim's acknowledgement.
  await fleet.get(third).end('SIGKILL');
  for (let n = 1; n <= 20; n++) await ask(leader.port, 'SET', `key-${n}`, 'written');
  await fleet.start(third).ready();
  await fleet.get(victim).end('SIGKILL');
  fleet.putBack(victim);
  const restored = fleet.start(victim);
  await restored.ready();

  await fleet.get(third).end('SIGKILL');
  t.equal(await ask(leader.port, 'SET', 'after', 'x'), 'OK', 'the restored follower acknowledges');
  t.equal(await ask(restored.port, 'DBSIZE'), 21);
  const warning = new RegExp(`@${victim}' has lost log entries that it acknowledged`);
  await leader.until(() => warning.test(leader.stderr));
});
