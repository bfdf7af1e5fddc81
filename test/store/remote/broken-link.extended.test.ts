/**
 * The link between the leader's server and one other server fails. The scenario `remote-failover`
 * checks how soon clients move with the default options. This test checks that they move between
 * real servers, at any speed.
 */
import { t as file, test } from 'tap';
import { connectStore, type KvStore } from '../../../src/entry/lazy.js';
import { enterOwnNetwork } from '../../own-network.js';
import { NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { Machines, NAMES, type Name } from '../bootstrap/machines.js';

const skip = enterOwnNetwork() || NO_OPENSSL;
file.setTimeout(0);

/**
 * A server that does not ask its peers reports an unreachable leader only after five times this
 * election timeout, which is long after `CALL_TIMEOUT_MS`.
 */
const SLOW_ELECTIONS = ['--election', '60000', '--heartbeat', '100'];
const CALL_TIMEOUT_MS = 120_000;
const TTL_MS = 600_000;

test('broken link: clients move with their calls, watches and leases', { skip }, async (t) => {
  const words = ['--store', '--shards', '2', '--groups', '1', ...SLOW_ELECTIONS];
  const machines = new Machines(t, { words });
  const certs = await machines.appCertificates();
  await machines.startAll();
  const { groups } = JSON.parse(await machines.admin('a', 'status', '--json'));
  const replicas: { node: string; isLeader: boolean }[] = groups.find(
    ({ group }: { group: number }) => group === 1,
  ).replicas;
  const leader = replicas.find(({ isLeader }) => isLeader)?.node.at(-1) as Name;
  const [own, third] = NAMES.filter((it) => it !== leader) as [Name, Name];
  const clients: KvStore[] = [];
  const connect = async (server: Name) => {
    const client = await connectStore({ servers: [`${server}.test`], certs });
    clients.push(client);
    t.teardown(() => client.close());
    return client.clerk();
  };
  const other = await connect(third);
  const clerks = await Promise.all([1, 2, 3].map(() => connect(own)));
  const leases = await Promise.all(
    clerks.flatMap((clerk, at) => [
      clerk.keepAlive(`services/${at}`, 'address', { ttlMs: TTL_MS }),
      clerk.election(`election${at}`).campaign({ value: 'me', ttlMs: TTL_MS }),
    ]),
  );
  const changes = (await connect(own)).watch({ prefix: 'news' });
  t.equal((await changes.next()).value?.type, 'synced');

  machines.cut(`${leader}${own}`, `${own}${leader}`);
  await Promise.all(clerks.map((it) => it.append('log', 'x', { timeoutMs: CALL_TIMEOUT_MS })));
  await other.put('news', 'v');
  for await (const { type } of changes) if (type === 'put') break;
  t.same(
    leases.flatMap(({ signal }) => signal.reason ?? []),
    [],
  );
  t.equal(await other.get('log'), 'xxx');
  // A client that closes after the servers waits for the release of its leases to time out.
  await Promise.all(clients.map((it) => it.close()));
});
