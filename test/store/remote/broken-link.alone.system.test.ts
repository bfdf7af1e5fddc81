/**
 * The link between the leader's server and one other server fails. The file runs alone, because a
 * lease leaves 2.3 s of real time for the detection and the clients' TLS handshakes.
 */
import { t as file, test } from 'tap';
import { connectStore, type KvStore } from '../../../src/entry/lazy.js';
import { enterOwnNetwork } from '../../own-network.js';
import { NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { Machines, NAMES, type Name } from '../bootstrap/machines.js';

const skip = enterOwnNetwork() || NO_OPENSSL;
file.setTimeout(0);

/** The default of `keepAlive` and of an election. */
const TTL_MS = 5_000;

test('broken link: clients leave the server, and lose no lease', { skip }, async (t) => {
  // With a fixed election timeout, a slow leader is not replaced by one that all servers reach.
  const words = ['--store', '--shards', '2', '--groups', '1', '--election', '1500'];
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
      clerk.keepAlive(`services/${at}`, 'address'),
      clerk.election(`election${at}`).campaign({ value: 'me' }),
    ]),
  );
  const changes = (await connect(own)).watch({ prefix: 'clock' });
  t.equal((await changes.next()).value?.type, 'synced');

  machines.cut(`${leader}${own}`, `${own}${leader}`);
  await Promise.all(clerks.map((it) => it.append('log', 'x')));
  // When this key expires, each lease that was not renewed has expired too.
  await other.put('clock', 'v', { ttlMs: TTL_MS });
  for await (const { type } of changes) if (type === 'delete') break;
  t.same(
    leases.flatMap(({ signal }) => signal.reason ?? []),
    [],
  );
  t.equal(await other.get('log'), 'xxx');
  // A client that closes after the servers waits for the release of its leases to time out.
  await Promise.all(clients.map((it) => it.close()));
});
