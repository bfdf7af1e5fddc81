import { t as file, test } from 'tap';
import { ask, Fleet } from '../store/bootstrap/fleet.js';
import { until } from '../until.js';
import { NAMES } from './cluster.js';
import { previousRelease, skip } from './previous-release.js';
import { upgradeFrom } from './rolling.js';

file.setTimeout(0);

test('upgrade: release 0.3.0 is upgraded, with a rollback and a move', { skip }, (t) => {
  return upgradeFrom(t, '0.3.0', 3);
});

test('upgrade: a full leader marks no entry while release 0.3.0 follows it', {
  skip,
}, async (t) => {
  const fleet = await Fleet.of(t, NAMES);
  const main = previousRelease('src/cli/main.js', '0.3.0');
  const [, b = 0] = await Promise.all(NAMES.map((name) => fleet.start(name, { main }).ready()));
  for (const key of ['one', 'two']) t.equal(await ask(b, 'SET', key, 'v'.repeat(900_000)), 'OK');
  await fleet.get('a').end('SIGTERM');
  const a = await fleet.start('a', { words: ['--max-memory', '1mb'] }).ready();
  await until(async () => /OOM/.test(String(await ask(a, 'SET', 'k', 'v'))));
  const transferTo = async (server: string) => {
    const { groups } = JSON.parse(String(await ask(b, 'CONCLAVE.ADMIN', 'status')));
    const nodes: string[] = groups[0].replicas.map((it: { node: string }) => it.node);
    const node = nodes.find((it) => it.endsWith(`@${server}`)) as string;
    await until(async () => (await ask(b, 'CONCLAVE.ADMIN', 'transfer', '1', node)) === 'OK');
  };
  await transferTo('a');
  t.equal(await ask(b, 'SET', 'k', 'mixed'), 'OK');
  await transferTo('b');
  t.equal(await ask(b, 'GET', 'k'), 'mixed');

  for (const name of ['b', 'c']) {
    await fleet.get(name).end('SIGTERM');
    await fleet.start(name).ready();
  }
  await until(async () => /OOM/.test(String(await ask(fleet.get('b').port, 'SET', 'k', 'v'))));
});
