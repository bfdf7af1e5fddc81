/** A server that cannot reach a leader redirects its clients to a server that can. */
import { Redis } from 'ioredis';
import { createSentinel } from 'redis';
import { t as file, type Test, test } from 'tap';
import { enterOwnNetwork } from '../../own-network.js';
import { NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { masterOfRedisPy, whyNoRedisPy } from '../../services/redis/redis-py.js';
import { until } from '../../until.js';
import { Machines, NAMES, type Name, PASSWORD as password } from './machines.js';

const skip = enterOwnNetwork() || NO_OPENSSL || whyNoRedisPy();
file.setTimeout(0);

const name = 'conclave';

/** Clients of two libraries that know one server. Each tells the process that it has written to. */
async function clientsOf(t: Test, host: string): Promise<(() => Promise<number>)[]> {
  const sentinels = [{ host, port: 6380 }];
  const io = new Redis({ name, sentinels, password, sentinelPassword: password });
  io.on('error', () => {});
  t.teardown(() => io.disconnect());
  const options = { sentinelClientOptions: { password }, nodeClientOptions: { password } };
  const node = createSentinel({ name, sentinelRootNodes: sentinels, ...options });
  node.on('error', () => {});
  await node.connect();
  t.teardown(() => node.destroy());
  const asks = [
    () => io.set('key', 'value').then(() => io.info('server')),
    () => node.set('key', 'value').then(() => node.use((master) => master.info('server'))),
  ];
  const pidIn = (info: unknown) => Number(/process_id:(\d+)/.exec(String(info))?.[1]);
  return asks.map((ask) => () => ask().then(pidIn, () => 0));
}

test('network: clients leave a server that is cut off', { skip }, async (t) => {
  // A leader that is slow on a busy machine must not give way to one that all reach.
  const machines = new Machines(t, { words: ['--health-port', '6390', '--election', '1500'] });
  await machines.startAll();
  const readiness = async (server: Name) =>
    (await fetch(`http://${server}.test:6390/readyz`)).status;
  const masterAt = (server: Name) => machines.ask(server, 'SENTINEL', 'MASTER', name);
  const pidOf = (server: Name) => machines.get(server).child.pid;
  const cuts = { 'from the leader': ['ac', 'ca'], 'from all': ['ac', 'ca', 'bc', 'cb'] } as const;
  for (const [what, ways] of Object.entries(cuts)) {
    await t.test(what, async (t) => {
      const [node = ''] = /g1n\d@a/.exec(String(await machines.ask('b', 'CONCLAVE.STATUS'))) ?? [];
      t.equal(await machines.ask('b', 'CONCLAVE.ADMIN', 'transfer', '1', node), 'OK');
      const clients = await clientsOf(t, 'c.test');
      for (const write of clients) t.equal(await write(), pidOf('c'));
      machines.cut(...ways);
      for (const write of clients) {
        await until(async () => [pidOf('a'), pidOf('b')].includes(await write()));
      }
      t.same(await Promise.all(NAMES.map(readiness)), [200, 200, 503]);
      t.match(await masterAt('c'), { message: /^MASTERDOWN .*no leader of group 1 is reachable/ });
      t.equal(await masterOfRedisPy(name, ['c.test:6380', 'a.test:6380'], password), pidOf('a'));
      machines.cut();
      await until(async () => Array.isArray(await masterAt('c')) && (await readiness('c')) === 200);
    });
  }
});
