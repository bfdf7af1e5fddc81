/** A system has a replica on each server, so it survives the loss of any minority. */
import { t as file, type Test, test } from 'tap';
import { freePorts } from '../../../store/bootstrap/fleet.js';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';
import { BANK, holdersOn, replicaCountOn, Transfers } from './transfers.js';

file.setTimeout(0);

const NAMES = 'abcdef';

/** Returns a function that starts servers, each named by a letter. `initial` are in `join`. */
async function starterOf(t: Test, initial: string, options: object = {}) {
  const cluster = await clusterOf(t, { bank: BANK });
  const ports = await freePorts(NAMES.length);
  const portOf = (name: string) => ports[NAMES.indexOf(name)];
  const join = [...initial].map((name) => `127.0.0.1:${portOf(name)}`);
  return (names: string) => {
    const started = [...names].map((name) => {
      const peerPort = portOf(name);
      const own = { join, peerPort, advertise: `127.0.0.1:${peerPort}` };
      return cluster.start(name, 'bank', { ...own, ...options }).started();
    });
    return Promise.all(started) as Promise<[Server, Server, Server, Server, Server]>;
  };
}

test('a new cluster of five survives two losses, and replaces a lost server', async (t) => {
  const start = await starterOf(t, 'abcde');
  const [a, b, c, d, e] = await start('abcde');
  t.equal(await replicaCountOn(a), 10, 'from the first start on');
  const transfers = new Transfers();
  await transfers.start(e);
  await transfers.progress(e);
  await Promise.all([b.kill(), c.kill()]);
  await transfers.progress(e);

  await d.kill();
  await start('d');
  await transfers.progress(e);
  await start('f');
  await a.run(({ system }) => system.admin().replace('b', 'f'));
  await a.run(({ system }) => system.admin().drain('c'));
  await until(async () => (await holdersOn(a)) === 'adef');
  await transfers.stop(e);
  t.same(await transfers.accountsOn(a), transfers.expected);
});

test('a cluster grows with its servers, and drains shrink it to three replicas', async (t) => {
  const start = await starterOf(t, 'abc');
  const [a, , c] = await start('abc');
  const transfers = new Transfers();
  await transfers.start(c);
  await start('d');
  const [e] = await start('e');
  await until(async () => (await holdersOn(c)) === 'abcde');
  await transfers.progress(c);

  const drain = (name: string) => c.run(({ system }, it) => system.admin().drain(it), name);
  await drain('a');
  await c.run(({ system }) => system.admin().remove('a'));
  await a.kill();
  await c.run(({ system }) => system.admin().replace('b', 'e'));
  await until(async () => (await holdersOn(c)) === 'cde');
  await t.rejects(drain('d'), { code: 'USAGE', message: /start another server/ });
  await transfers.progress(c);
  await transfers.stop(c);
  t.same(await transfers.accountsOn(e), transfers.expected);
});

test('with the option replicas, a drain moves replicas and keeps their number', async (t) => {
  const start = await starterOf(t, 'abcd', { replicas: 3 });
  const [a] = await start('abcd');
  t.equal(await replicaCountOn(a), 6);
  await a.run(({ system }) => system.admin().drain('b'));
  await until(async () => (await holdersOn(a)) === 'acd');
});
