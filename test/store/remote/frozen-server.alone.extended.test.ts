/**
 * One of three servers freezes, as if it had lost power, and later resumes. The file runs alone,
 * because a lease leaves 2.3 s of real time for an election and the clients' TLS handshakes.
 */
import { t as file, test } from 'tap';
import { createMachine, fromPromise } from 'xstate';
import { connectDurable, connectStore, type KvStore } from '../../../src/entry/lazy.js';
import { until } from '../../until.js';
import { Fleet, type ServerProcess } from '../bootstrap/fleet.js';
import { makeCertificates } from './processes.js';

file.setTimeout(0);

const SERVERS = ['a', 'b', 'c'];
/** The default of `keepAlive`, of an election and of a worker's lease. */
const TTL_MS = 5_000;

async function freeze(server: ServerProcess): Promise<void> {
  server.child.kill('SIGSTOP');
  await until(async () => server.isPaused);
}

test('frozen server: its clients lose no lease, and its old copies have no effect', async (t) => {
  const fleet = await Fleet.of(t, SERVERS);
  const certs = await makeCertificates(fleet.dataOf('certs'));
  const words = ['--store', '--certs', certs.server, '--shards', '2', '--groups', '1'];
  await Promise.all(SERVERS.map((it) => fleet.start(it, { words }).ready()));
  const all = fleet.list.split(',');
  const clients: KvStore[] = [];
  const connect = async (servers: string[]) => {
    const client = await connectStore({ servers, certs: certs.app });
    clients.push(client);
    t.teardown(() => client.close());
    return client.clerk();
  };
  const own = all.slice(0, 1);
  const other = await connect(all.slice(1));
  const lists = [own, own, all, all, all, all];
  const clerks = await Promise.all(lists.map(connect));
  const leases = await Promise.all(
    clerks.flatMap((clerk, at) => [
      clerk.keepAlive(`services/${at}`, 'address'),
      clerk.election(`election${at}`).campaign({ value: 'me' }),
    ]),
  );
  const writer = await connect(own);
  const held = await writer.lock('held').acquire();
  const released = await writer.lock('released').acquire();
  const closed = await writer.keepAlive('closed', 'v');
  const changes = (await connect(own)).watch({ prefix: 'clock' });
  t.equal((await changes.next()).value?.type, 'synced');

  await freeze(fleet.get('a'));
  // The frozen server has copies of these first calls in its socket.
  await Promise.all([
    writer.append('log', '1'),
    writer.put('key', 'old'),
    released.renew(),
    closed.close(),
  ]);
  await writer.append('log', '2');
  await writer.delete('key');
  await released.release();
  await other.put('closed', 'new');
  // When this key expires, each lease that was not renewed has expired too.
  await other.put('clock', 'v', { ttlMs: TTL_MS });
  for await (const { type } of changes) if (type === 'delete') break;
  t.ok(await held.renew(), 'the lock is held');

  fleet.get('a').child.kill('SIGCONT');
  const resumed = await connect(own);
  await resumed.append('log', '3');
  const values = await Promise.all(['log', 'key', 'closed'].map((it) => resumed.get(it)));
  t.same(values, ['123', null, 'new']);
  t.ok(await resumed.lock('released').tryAcquire(), 'the released lock stays free');
  t.same(
    leases.flatMap(({ signal }) => signal.reason ?? []),
    [],
  );
  for (const at of lists.keys()) t.equal(await resumed.get(`services/${at}`), 'address');
  // A client that closes after the servers waits for the release of its leases to time out.
  await Promise.all(clients.map((it) => it.close()));
});

test('frozen server: a durable worker keeps its job', async (t) => {
  const fleet = await Fleet.of(t, SERVERS, '--durable', '--shards', '2', '--groups', '1');
  await fleet.startAll();
  const all = fleet.list.split(',');
  const jobs: AbortSignal[] = [];
  const src = fromPromise(({ signal }) => new Promise(() => jobs.push(signal)));
  const states = { waiting: { after: { [TTL_MS + 1_000]: 'over' } }, over: {} };
  const clock = createMachine({ initial: 'waiting', states });
  const machines = { job: createMachine({ invoke: { src } }), clock };
  await using worker = await connectDurable({ servers: all.slice(0, 1), machines });
  await worker.create('job', '1');
  await until(async () => jobs.length > 0);
  // This worker would take the job over.
  await using other = await connectDurable({ servers: all.slice(1), machines });

  await freeze(fleet.get('a'));
  await (await other.create('clock', '1')).waitFor((it) => it.matches('over'));
  t.same(
    jobs.map(({ aborted }) => aborted),
    [false],
  );
  // The job never ends, so a drain would only wait for its timeout.
  await worker.close({ drainMs: 0 });
});
