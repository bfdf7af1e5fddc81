import { t as file, test } from 'tap';
import { shardOf, slotOf } from '../../../actors/shards/slots.js';
import { startStore } from '../../../src/services/kv/index.js';
import { checkLinearizable, models } from '../../../src/tools/checker/public.js';
import { RecordedLoad } from './recorded-load.js';

file.setTimeout(0);

const KEYS = Array.from({ length: 12 }, (_, at) => `k${at}`);

test('sharded store: clerks see consistent data during moves, failovers, partitions and membership changes', async (t) => {
  const dataDir = t.testdir();
  const store = await startStore({ groups: 2, replicas: 3, shards: 6, dataDir });
  t.teardown(() => store.close());
  const admin = store.admin();
  const load = new RecordedLoad(store, { clerks: 4, keys: KEYS });
  await load.more(50);
  const moved = admin.move([0, 1], 2);
  const killed = await store.leader(1);
  await store.kill(killed);
  await moved;
  await store.restart(killed);
  const isolated = await store.leader(2);
  store.network.disconnect(isolated);
  const back = admin.move([0, 4], 1);
  await load.more(50);
  store.network.heal();
  await back;
  await store.kill(store.leader(0));
  await admin.move(5, 1);
  const added = await admin.addReplica(2);
  await admin.removeReplica(2, isolated);
  t.notOk((await admin.query()).groups[1]?.servers.includes(isolated));
  await admin.transfer(2, added);
  t.same((await admin.query()).owners, [1, 2, 1, 2, 1, 1]);
  await load.more(50);
  await load.stop();
  const { verdict } = checkLinearizable(load.history, models.kv);
  t.equal(verdict, 'linearizable', `${load.history.length} operations`);
  const clerk = store.clerk();
  const held = await Promise.all(KEYS.map((key) => clerk.get(key)));
  await store.close();

  await t.rejects(startStore({ dataDir, shards: 5 }), { code: 'USAGE', message: /6 shards/ });
  await t.rejects(startStore({ dataDir, groups: 3 }), { code: 'USAGE', message: /2 groups/ });
  const again = await startStore({ dataDir });
  t.teardown(() => again.close());
  const late = again.clerk();
  t.same(await Promise.all(KEYS.map((key) => late.get(key))), held, 'from the disks');
  t.same((await again.admin().query()).owners, [1, 2, 1, 2, 1, 1]);
});

test('sharded store: groups and replicas are added and removed, and invalid changes are refused', async (t) => {
  const store = await startStore({ groups: 1, replicas: 1, shards: 4, memory: true });
  t.teardown(() => store.close());
  const [admin, clerk] = [store.admin(), store.clerk()];
  await Promise.all(KEYS.map((key) => clerk.put(key, key)));
  const joins = await Promise.allSettled([admin.join(7), admin.join(7)]);
  t.match(joins, [{ status: 'fulfilled' }, { reason: { code: 'GROUP_EXISTS' } }], 'one of two');
  const joined = await admin.query();
  t.same(joined.owners, [1, 1, 7, 7]);
  await t.rejects(admin.join(0), { code: 'USAGE' });
  await t.rejects(admin.move([1], 9), { code: 'UNKNOWN_GROUP' });
  await t.rejects(admin.move([4], 1), { code: 'UNKNOWN_SHARD' });
  await t.rejects(admin.leave(9), { code: 'UNKNOWN_GROUP' });
  await t.rejects(admin.leave([1, 7]), { code: 'LAST_GROUP' });
  await t.rejects(admin.removeReplica(1, 'g1n1'), { code: 'USAGE', message: /last replica/ });
  await t.rejects(admin.query(99), { code: 'INPUT' });
  t.same(await admin.query(), joined, 'nothing has changed');

  t.equal(await admin.addReplica(1), 'g1n2');
  await admin.transfer(1, 'g1n2');
  t.equal(await store.leader(1), 'g1n2');
  await admin.removeReplica(1, 'g1n1');
  await admin.snapshot(1);
  t.match(await admin.status(), {
    shards: 4,
    groups: [
      { gid: 1, leader: 'g1n2', replicas: { length: 1 }, shards: [0, 1] },
      { gid: 7, leader: 'g7n1', shards: [2, 3] },
    ],
  });
  await admin.leave(1);
  t.same((await admin.query()).owners, [7, 7, 7, 7]);
  t.same(await Promise.all(KEYS.map((key) => clerk.get(key))), KEYS, 'nothing is lost');
  await admin.join(1);
  t.same((await admin.query()).groups[0]?.servers, ['g1n3'], 'a name is used once');
  t.same(await Promise.all(KEYS.map((key) => clerk.get(key))), KEYS);
  await store.kill(store.leader(7));
  const hasty = store.admin({ timeoutMs: 50 });
  await t.rejects(
    hasty.leave(7),
    { code: 'TIMEOUT' },
    'no replica is left to hand the shards over',
  );
});

test('sharded store: concurrent commands of two operators complete or time out', async (t) => {
  // The leader must stay, so a stall of the machine must not cause an election.
  const timing = { electionMs: [30_000, 60_000], options: { heartbeatMicros: 100_000 } } as const;
  const store = await startStore({ groups: 1, shards: 2, memory: true, ...timing });
  t.teardown(() => store.close());
  const leader = await store.leader(1);
  const target = leader === 'g1n1' ? 'g1n2' : 'g1n1';
  store.network.cut(leader, target);
  const hasty = [store.admin({ timeoutMs: 1000 }), store.admin({ timeoutMs: 1000 })];
  const outcomes = await Promise.allSettled(hasty.map((admin) => admin.transfer(1, target)));
  for (const outcome of outcomes) {
    t.match(outcome, { status: 'rejected', reason: { code: /^(TIMEOUT|BUSY)$/ } });
  }
  t.equal(await store.leader(1), leader, 'nothing has changed');
  const patient = [store.admin(), store.admin()].map((admin) => admin.transfer(1, target));
  store.network.heal();
  await Promise.all(patient);
  t.equal(await store.leader(1), target);
});

test('sharded store: the busiest shards are spread out automatically (balanceMs)', async (t) => {
  const options = { groups: 2, replicas: 1, shards: 4, memory: true, balanceMs: 100 };
  const store = await startStore(options);
  t.teardown(() => store.close());
  const admin = store.admin();
  t.same((await admin.query()).owners, [1, 1, 2, 2]);
  const hot = KEYS.filter((key) => shardOf(slotOf(Buffer.from(key)), 4) < 2);
  const load = new RecordedLoad(store, { clerks: 8, keys: hot });
  let owners: readonly number[];
  do {
    await load.more(100);
    ({ owners } = await admin.query());
  } while (owners[0] === owners[1]);
  await load.stop();
  t.same(owners.slice(2), [2, 2], 'idle shards do not move');
  t.equal(checkLinearizable(load.history, models.kv).verdict, 'linearizable');
});
