import { setTimeout as sleep } from 'node:timers/promises';
import { t as file, test } from 'tap';
import { startStore } from '../../../src/services/kv/index.js';

file.setTimeout(0);

test('shards: after a slow move and a `leave`, the clock of every shard runs', async (t) => {
  const store = await startStore({ groups: 2, shards: 4, replicas: 1, memory: true });
  t.teardown(() => store.close());
  const [admin, clerk] = [store.admin(), store.clerk()];
  const names = Array.from({ length: 16 }, (_, at) => `name${at}`);
  const timeOf = async (name: string): Promise<number> => {
    const held = await clerk.lock(name).acquire({ ttlMs: 3_600_000 });
    const holder = await clerk.lock(name).holder();
    await held.release();
    return holder?.untilMicros ?? Number.NaN;
  };
  await Promise.all(names.map(timeOf));
  // The shard is frozen while the old group's reply is in flight.
  const [from, to] = [await store.leader(1), await store.leader(2)];
  store.network.setLink(from, to, { delay: { kind: 'constant', micros: 400_000 } });
  await admin.move((await admin.query()).owners.indexOf(1), 2);
  store.network.setLink(from, to, { delay: { kind: 'none' } });
  await admin.leave(2);

  const before = await Promise.all(names.map(timeOf));
  await sleep(20);
  const after = await Promise.all(names.map(timeOf));
  t.same(
    names.filter((_, at) => !((after[at] as number) > (before[at] as number))),
    [],
  );
});
