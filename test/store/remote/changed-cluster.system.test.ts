/** The servers of a cluster are replaced, or restored from a backup, while clients are running. */
import { once } from 'node:events';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { createMachine } from 'xstate';
import {
  connectDurable,
  type KvStore,
  restore,
  startDurable,
  startStore,
} from '../../../src/entry/lazy.js';
import { repeatTest, test } from '../../repeats.js';
import { freePorts } from '../bootstrap/fleet.js';
import { open, startServers } from './servers.js';

file.setTimeout(0);

const RESTORED = { code: 'CLOSED', message: /cluster \w+ was restored or recovered as cluster/ };

/** Backs a server up and stops it. Returns the directory to which the backup is restored. */
async function stopWithBackup(server: Pick<KvStore, 'backup' | 'close'>, folder: string) {
  const [from, dataDir] = [join(folder, 'backup'), join(folder, 'restored')];
  await server.backup(from);
  await server.close();
  await restore({ from, dataDir });
  return dataDir;
}

function closeLater<T extends { close(): Promise<void> }>(t: Test, it: T): T {
  t.teardown(() => it.close());
  return it;
}

test('changed cluster: after a restore, every call of a store client gives the reason', async (t) => {
  const { servers, stores, ports, folder } = await startServers(t, 1, { replicas: 1 });
  const clerk = (await open(t, servers)).clerk();
  const held = await clerk.lock('job').acquire({ ttlMs: 600_000 });
  const leadership = await clerk.election('boss').campaign({ value: 'a', ttlMs: 600_000 });
  const callAll = (): Promise<unknown>[] => [
    clerk.get('k'),
    clerk.put('k', 'v', { timeoutMs: 600_000 }),
    clerk.putIf('k', 'v', 0),
    clerk.lock('job').acquire(),
    clerk.election('boss').campaign({ value: 'b' }),
    held.renew(),
  ];
  const waiter = t.rejects(clerk.lock('job').acquire(), RESTORED);
  const dataDir = await stopWithBackup(stores[0] as KvStore, folder);
  const pending = callAll().map((call) => t.rejects(call, RESTORED));
  const steppedDown = once(leadership.signal, 'abort');
  closeLater(t, await startStore({ join: servers, peerPort: ports[0] as number, dataDir }));
  await Promise.all([waiter, steppedDown, ...pending]);
  t.match(leadership.signal.reason, { message: RESTORED.message });
  t.ok(held.untilMs <= performance.now(), 'the lock is no longer valid');
  await Promise.all(callAll().map((call) => t.rejects(call, RESTORED)));
  t.equal(await (await open(t, servers)).clerk().get('k'), null);
});

repeatTest('changed cluster: after a restore, every durable call gives the reason', async (t) => {
  const [folder, [peerPort = 0]] = [t.testdir(), await freePorts(1)];
  const machines = { door: createMachine({ on: { knock: {} } }) };
  const options = { machines, join: [`127.0.0.1:${peerPort}`], peerPort, replicas: 1 };
  const server = closeLater(t, await startDurable({ ...options, dataDir: join(folder, 'first') }));
  const errors: Error[] = [];
  const onError = (error: Error) => void errors.push(error);
  const client = closeLater(t, await connectDurable({ machines, servers: options.join, onError }));
  const door = await client.create('door', '1');
  const subscription = new Promise((resolve, reject) => {
    door.subscribe({ error: reject, complete: () => resolve('completed') });
  });
  const subscribed = t.rejects(subscription, RESTORED);
  const callAll = (): Promise<unknown>[] => [
    door.send({ type: 'knock' }),
    door.waitFor(() => false),
    client.create('door', '2', { timeoutMs: 600_000 }),
    client.count('door'),
  ];
  const dataDir = await stopWithBackup(server, folder);
  const pending = callAll().map((call) => t.rejects(call, RESTORED));
  closeLater(t, await startDurable({ ...options, dataDir }));
  await Promise.all([subscribed, ...pending]);
  t.match(errors.map((it) => it.message).join(), RESTORED.message, 'onError receives the reason');
  await Promise.all(callAll().map((call) => t.rejects(call, RESTORED)));
});

test('changed cluster: a client follows its cluster to servers that it was not given', async (t) => {
  const { servers, stores, folder } = await startServers(t, 1, { replicas: 1 });
  const clerk = (await open(t, servers)).clerk();
  await clerk.put('k', 'v');
  const [peerPort = 0] = await freePorts(1);
  const advertise = `127.0.0.1:${peerPort}`;
  const dataDir = join(folder, 'new');
  const added = await startStore({ join: servers, name: 'new', advertise, peerPort, dataDir });
  closeLater(t, added);
  await added.admin().replace('s0', 'new');
  await stores[0]?.close();
  t.equal(await clerk.get('k'), 'v');
});
