import { test } from 'tap';
import type { BenchClient, StoredEntry, WatchListener } from '../../bench/store/client.js';
import * as loads from '../../bench/store/workloads.js';

/** A correct store in a map. */
function mapClient(): BenchClient {
  const entries = new Map<string, StoredEntry>();
  const watchers: WatchListener[] = [];
  let revision = 0;
  const put = (key: string, value: string): void => {
    entries.set(key, { key, value, revision: ++revision });
    for (const listener of watchers) listener(value);
  };
  const read = async (keys: readonly string[]) => keys.flatMap((key) => entries.get(key) ?? []);
  return {
    read,
    put: async (key, value) => put(key, value),
    commit: async (changed) => {
      if (changed.some((it) => entries.get(it.key)?.revision !== it.revision)) return false;
      for (const { key, value } of changed) put(key, value);
      return true;
    },
    list: () => read([...entries.keys()].sort()),
    watch: async (_, listeners) => watchers.push(...listeners),
    close: async () => {},
  };
}

test('bench store: each load accepts a correct store, and rejects a faulty one', async (t) => {
  const check = async (
    load: (round: loads.Round) => Promise<number>,
    fault: (correct: BenchClient) => Partial<BenchClient>,
    message: RegExp,
  ): Promise<void> => {
    const run = (change: typeof fault) => {
      const control = mapClient();
      const clients = [{ ...control, ...change(control) }];
      return load({ control, clients, prefix: '', ms: 0, seed: 1 });
    };
    await t.resolves(run(() => ({})));
    await t.rejects(run(fault), message);
  };
  await check(loads.putRate, () => ({ put: async () => {} }), /acknowledged writes/);
  await check(loads.transferRate, () => ({ commit: async () => true }), /acknowledged transfers/);
  await check(
    (round) => loads.fillList(round.control, 3).then(() => loads.listMs(round, 3)),
    ({ list }) => ({ list: async (prefix) => [...(await list(prefix))].reverse() }),
    /out of order/,
  );
  await check(
    (round) => loads.deliveryMs(round, 2),
    ({ watch }) => ({ watch: (prefix, all, onError) => watch(prefix, [...all, ...all], onError) }),
    /missed or repeated/,
  );
});
