/** Release 0.8.0 balances inside the controller's log, and this release balances outside it. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { t as file } from 'tap';
import { shardOf, slotOf } from '../../actors/shards/slots.js';
import * as current from '../../src/entry/lazy.js';
import { repeatTest, test } from '../repeats.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { until } from '../until.js';
import { previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

const SHARDS = 8;
const KEYS = Array.from({ length: 200 }, (_, at) => `k${at}`);
const BALANCED = { groups: 2, shards: SHARDS, balanceMs: 100 };

function released(): Promise<typeof current> {
  return import(pathToFileURL(previousRelease('src/entry/lazy.js', '0.8.0')).href);
}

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

test('upgrade: the load reports in a log of 0.8.0 replay to the same owners', {
  skip,
}, async (t) => {
  // Without snapshots, the next start must apply every report again.
  const options = { ...BALANCED, replicas: 1, dataDir: t.testdir(), maxRaftState: -1 };
  const old = await (await released()).startStore(options);
  t.teardown(() => old.close());
  await Promise.all(KEYS.map((key) => old.clerk().put(key, key)));
  await overloadGroup1(old);
  await old.close();
  // The old release may have decided once more while it stopped.
  const reopened = await (await released()).startStore({ dataDir: options.dataDir });
  t.teardown(() => reopened.close());
  const history = await historyOf(reopened);
  await reopened.close();

  await using store = await current.startStore(options);
  t.equal((await store.admin().status()).controller.replicas[0]?.status?.snapshotIndex, 0);
  t.same(await historyOf(store), history);
  t.same(await valuesOf(store), KEYS);
});

repeatTest(
  'upgrade: a cluster balances before and after a rolling upgrade',
  { skip },
  async (t) => {
    const old = await released();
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
    // A new controller applies the reports of old groups.
    await overloadGroup1(storeAt(0), () => placeLeaders(0, 1, 1));
    // The status has sizes only from the group whose leader runs this release.
    await until(async () => {
      await placeLeaders(0, 0, 1);
      const { shardDetails = [] } = await storeAt(0).admin().status();
      const isAsExpected = shardDetails.every((it) => 'bytes' in it === (it.group === 1));
      return shardDetails.length === SHARDS && isAsExpected;
    });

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
  },
);
