import { t as file, test } from 'tap';
import { startStore } from '../../../src/services/kv/start-store.js';

file.setTimeout(60_000);

const MB = 2 ** 20;

for (const shards of [undefined, 2]) {
  const kind = shards === undefined ? 'one group' : 'shards';
  test(`store: near the memory limit, only operations that add data are refused (${kind})`, async (t) => {
    const told: string[] = [];
    const store = await startStore({
      replicas: 1,
      ...(shards !== undefined && { shards, groups: 1 }),
      maxMemory: 4 * MB,
      memory: true,
      onEvent: (event) => {
        if (event.type === 'log' && event.actor === 'store') told.push(event.message);
      },
    });
    t.teardown(() => store.close());
    const clerk = store.clerk();
    const value = new Uint8Array(100_000);
    let count = 0;
    const fill = async (): Promise<void> => {
      for (;;) await clerk.put(`k${count++}`, value);
    };
    const full = { code: 'MEMORY_FULL', message: /refused; delete keys, or raise the limit$/ };
    const lock = await clerk.lock('l').acquire();
    await t.rejects(fill(), full);
    t.ok(count > 35 && count < 400, `${count} values`);
    t.match(told, [/^\d of 4 MiB .* refused/]);
    await t.rejects(clerk.append('k0', 'more'), full);
    await t.rejects(store.clerk({ ownEndpoint: true }).putIf('new', '', 0), full);
    if (shards !== undefined) await t.rejects(store.admin().addReplica(1), { code: 'MEMORY_FULL' });
    t.same(await clerk.getBytes('k0'), value);
    t.ok(await lock.renew(), 'a lock holder can continue');
    // The one that was refused is not there.
    for (let at = 0; at < count - 1; at++) t.ok(await clerk.delete(`k${at}`));
    while (told.length < 2) await clerk.get('k0');
    await t.rejects(fill(), full, 'the freed space could be filled again');
  });
}

test('store: an invalid memory limit is refused', async (t) => {
  for (const maxMemory of [0, Number.NaN, 1.5]) {
    await t.rejects(startStore({ maxMemory, memory: true }), {
      code: 'USAGE',
      message: /maxMemory/,
    });
    await t.rejects(startStore({ maxMemory, groups: 1, memory: true }), { code: 'USAGE' });
  }
});
