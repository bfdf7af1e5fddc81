/** The controller balances by the load that groups of the other release report. */
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { shardOf, slotOf } from '../../actors/shards/slots.js';
import * as current from '../../src/entry/lazy.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { until } from '../until.js';
import { importPrevious, skip } from './previous-release.js';

file.setTimeout(0);

const SHARDS = 8;
const KEYS = Array.from({ length: 200 }, (_, at) => `k${at}`);
const BALANCED = { groups: 2, shards: SHARDS, balanceMs: 100 };

/** Reads only the keys that group 1 has now, until balancing has moved some of their shards. */
async function overloadGroup1(store: current.KvStore, each = async () => {}): Promise<void> {
  const admin = store.admin();
  const clerk = store.clerk();
  const { owners } = await admin.query();
  const keys = KEYS.filter((key) => owners[shardOf(slotOf(Buffer.from(key)), SHARDS)] === 1);
  const isMoved = async () => `${(await admin.query()).owners}` !== `${owners}`;
  while (!(await isMoved())) await Promise.all([each(), ...keys.map((key) => clerk.get(key))]);
  await until(async () => {
    const { complete, configuration } = await admin.status();
    return complete === configuration;
  });
}

async function historyOf(store: current.KvStore): Promise<readonly unknown[]> {
  const admin = store.admin();
  const { number } = await admin.query();
  return Promise.all(Array.from({ length: number }, (_, at) => admin.query(at + 1)));
}

function valuesOf(store: current.KvStore): Promise<readonly unknown[]> {
  const clerk = store.clerk();
  return Promise.all(KEYS.map((key) => clerk.get(key)));
}

test('upgrade: a cluster balances during and after a rolling upgrade', { skip }, async (t) => {
  const old = await importPrevious();
  const folder = t.testdir();
  const ports = await freePorts(3);
  const start = (release: typeof current, at: number) => {
    const cluster = { join: ports.map((port) => `127.0.0.1:${port}`), peerPort: ports[at] ?? 0 };
    const dataDir = join(folder, `${at}`);
    return release.startStore({ ...BALANCED, ...cluster, name: `s${at}`, dataDir });
  };
  const stores = await Promise.all(ports.map((_, at) => start(old, at)));
  t.teardown(() => Promise.all(stores.map((it) => it.close())));
  const storeAt = (at: number) => stores[at] as current.KvStore;
  const restart = async (release: typeof current, at: number): Promise<void> => {
    await storeAt(at).close();
    stores[at] = await start(release, at);
  };
  /** Chooses the leader's server for the controller and each group. An election may undo that. */
  const placeLeaders = async (...servers: number[]): Promise<void> => {
    const { controller, groups } = await storeAt(0).admin().status();
    for (const [gid, { replicas }] of [controller, ...groups].entries()) {
      const at = servers[gid] ?? 0;
      const replica = replicas.find(({ node }) => node.endsWith(`@s${at}`));
      await storeAt(at)
        .admin()
        .transfer(gid, replica?.node ?? '');
    }
  };
  const spreadAgain = () => storeAt(0).admin().move([0, 1, 2, 3], 1);
  await Promise.all(KEYS.map((key) => storeAt(0).clerk().put(key, key)));

  await restart(current, 0);
  // A new controller reads the load of old groups.
  await overloadGroup1(storeAt(0), () => placeLeaders(0, 1, 1));
  await spreadAgain();
  // An old controller reads the load of new groups.
  await overloadGroup1(storeAt(0), () => placeLeaders(1, 0, 0));

  await restart(current, 1);
  await spreadAgain();
  // The old replica of the controller applies the decisions of a new leader.
  await overloadGroup1(storeAt(0), () => placeLeaders(0, 0, 1));
  await placeLeaders(2, 0, 1);
  const history = await historyOf(storeAt(2));
  await restart(current, 2);
  await placeLeaders(0, 0, 1);
  t.same((await historyOf(storeAt(0))).slice(0, history.length), history, 'both releases agree');

  await spreadAgain();
  await overloadGroup1(storeAt(2));
  t.same(await valuesOf(storeAt(2)), KEYS);
});
