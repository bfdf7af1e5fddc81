/** Lock queues and release on close, in each kind of store. */
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import {
  type KvServer,
  type KvStore,
  startKvServer,
  startStore,
} from '../../../src/services/kv/index.js';
import { LockHub } from '../../../src/services/kv/lock-session.js';
import { freePorts } from '../../store/bootstrap/fleet.js';

file.setTimeout(0);

/** Longer than any test runs: no lock ends by its TTL. */
const LONG = { ttlMs: 3_600_000 };

async function threeServers(t: Test): Promise<KvStore[]> {
  const ports = await freePorts(3);
  const [folder, list] = [t.testdir(), ports.map((port) => `127.0.0.1:${port}`)];
  const start = (peerPort: number) => {
    return startStore({ join: list, peerPort, dataDir: join(folder, String(peerPort)) });
  };
  return Promise.all(ports.map(start));
}

const KINDS: Readonly<Record<string, (t: Test) => Promise<(KvStore | KvServer)[]>>> = {
  'a single server': async () => [await startKvServer()],
  'one group': async () => [await startStore({ memory: true })],
  'a sharded store': async () => [await startStore({ groups: 2, replicas: 1, memory: true })],
  'three servers': threeServers,
};

for (const [kind, start] of Object.entries(KINDS)) {
  test(`lock: ${kind} notifies waiters in arrival order, and close releases`, async (t) => {
    const notified = new Set<LockHub>();
    const { wake } = LockHub.prototype;
    t.capture(LockHub.prototype, 'wake', function (this: LockHub, ticket: string) {
      notified.add(this);
      wake.call(this, ticket);
    });
    const stores = await start(t);
    const clerkAt = (at: number) => (stores[at % stores.length] as KvStore).clerk();
    const leader = clerkAt(0);
    const leadership = await leader.election('job').campaign({ value: 'first', ...LONG });

    const order: number[] = [];
    const turns: Promise<void>[] = [];
    for (let at = 0; at < 6; at++) {
      const clerk = clerkAt(at);
      const take = async (): Promise<void> => {
        await clerk.lock('job').acquire(LONG);
        order.push(at);
        await clerk.close();
      };
      turns.push(take());
      // This request follows the waiter's to the same shard, so the waiter has its place now.
      t.equal(await clerk.lock('job').tryAcquire(), undefined);
    }
    const closed = leader.close();
    t.equal(leadership.isLeading, false, 'the leader steps down before the lock is released');
    await Promise.all([closed, ...turns]);
    t.same(order, [0, 1, 2, 3, 4, 5]);
    t.equal(notified.size, stores.length, 'notifications reach every server');
    await Promise.all(stores.map((store) => store.close()));
  });
}

test('lock: closing the store releases locks and removes waiters', async (t) => {
  const options = { replicas: 1, dataDir: t.testdir() };
  const store = await startStore(options);
  await store.clerk({ ownEndpoint: true }).lock('job').acquire(LONG);
  const waiting = t.rejects(store.clerk().lock('job').acquire(LONG), { code: 'CLOSED' });
  await store
    .clerk()
    .lock('kept')
    .acquire({ ...LONG, releaseOnClose: false });
  await Promise.all([store.close(), waiting]);

  const again = await startStore(options);
  t.teardown(() => again.close());
  t.ok(await again.clerk().lock('job').tryAcquire());
  t.equal(await again.clerk().lock('kept').tryAcquire(), undefined);
});

test('lock: a waiter keeps its turn across a failover and a move of its shard', async (t) => {
  const store = await startStore({ groups: 2, shards: 1, memory: true });
  t.teardown(() => store.close());
  const lock = store.clerk().lock('job');
  const held = await lock.acquire(LONG);
  const next = lock.acquire(LONG);
  await lock.tryAcquire();
  const [from] = (await store.admin().query()).owners as [number];
  await store.kill(store.leader(from));
  await store.admin().move(0, 3 - from);
  await held.release();
  t.equal((await next).token, held.token + 1);
});
