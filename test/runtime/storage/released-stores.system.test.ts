/** The data of every release since 0.1.1 opens. Half is in snapshots, half in log tails. */
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { createMachine, fromPromise } from 'xstate';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import { backlogOf, LIST_DEPLOYS, READ_WAITING } from '../../../actors/durable/protocol.js';
import { connectDurable, idempotencyKeyOf } from '../../../src/entry/durable.js';
import {
  type Entry,
  restore,
  startDurable,
  startReplicated,
  startStore,
} from '../../../src/entry/lazy.js';
import { askAllShards, shardReaderOf } from '../../../src/services/durable/api/shard-reader.js';
import { startServer } from '../../../src/services/redis/index.js';
import { startSystem } from '../../../src/services/system/index.js';
import { connectToServers } from '../../../src/store/remote/connect.js';
import { pathsBelow } from '../../paths-below.js';
import { isSelected, repeatTest, scaledTest, test } from '../../repeats.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { freePorts } from '../../store/bootstrap/fleet.js';
import { until } from '../../until.js';
import { checkRevisions } from '../../upgrade/revisions.js';
import { courier, lockRecordedPorts, mailbox } from './released-clusters.js';
import {
  LONG,
  order,
  PLACES,
  range,
  reminder,
  SHARED_VALUE,
  signupWith,
  TICKS,
  ticker,
  video,
  videoIdsOf,
} from './released-contents.js';
import { RECORDED, unpackReleased } from './released-data.js';
import type family from './released-family.js';
import { FAMILY_MODULE, KEYS } from './released-family.js';
import type ledger from './released-ledger.js';
import { LEDGER_MODULE } from './released-ledger.js';
import { checkLedger } from './released-ledger-contents.js';
import type migrated from './released-migrated.js';
import { FINISHED_KEY, MIGRATED_MODULE } from './released-migrated.js';
import type recorded from './released-system.js';
import { SYSTEM_MODULE, VALUES } from './released-system.js';

file.setTimeout(0);

const root = file.testdir();
const RELEASES = ['0.1.1', '0.2.0', ...RECORDED];
for (const release of RELEASES) unpackReleased(join(root, release), `released-${release}`);
/** The system suite opens one server of each release, and all data of the last. */
const selected = (releases: readonly string[]) =>
  releases.filter((it) => isSelected(it, RELEASES.slice(-1)));
const clusterVersionOf = (release: string): number =>
  Number(readFileSync(join(root, release, 'cluster-version'), 'utf8'));
/** A backup does not fix the number of replicas, and one replica is enough to read it. */
const storageAt = (dataDir: string) => ({
  dataDir,
  ...(dataDir.endsWith('restored') && { replicas: 1 }),
});

async function checkRedisData(t: Test, port: number, isRestored = false): Promise<void> {
  const wire = new WireClient(port);
  t.same(
    await wire.ask('MGET', ...range(1000).map((at) => `k${at}`)),
    range(1000).map((at) => `v${at}`),
  );
  t.ok((await wire.ask('GET', 'long')) === LONG && (await wire.ask('GET', 'long2')) === `${LONG}2`);
  t.equal(await wire.ask('FCALL', 'twice', '0', 'ab'), 'abab');
  const [value, version] = (await wire.ask('CONCLAVE.GET', 'ver')) as [string, number];
  t.equal(value, 'v2');
  if (isRestored) t.ok(version > 2, 'a restore raises all versions');
  else t.equal(version, 2);
  t.same(await wire.ask('MGET', 'a', 'scripted'), ['42', 'hi!']);
  t.equal(await wire.ask('DBSIZE'), 1007);
  await wire.ask('SELECT', '7');
  t.equal(await wire.ask('GET', 'k1'), 'of seven');
  wire.close();
}

for (const [name, storedVersion] of [
  ['0.1.1/serve-killed', 1],
  ['0.1.1/serve-stopped', 1],
  ['0.2.0/serve-killed', 2],
  ...RECORDED.map((it) => [`${it}/serve-killed`, clusterVersionOf(it)] as const),
] as const) {
  test(`${name} opens, and gets the new format version`, async (t) => {
    const dataDir = join(root, name);
    const version = () =>
      JSON.parse(readFileSync(join(dataDir, 'conclave-data.json'), 'utf8')).version;
    t.equal(version(), storedVersion);
    const server = await startServer({ dataDir, port: 0 });
    t.teardown(() => server.close());
    await checkRedisData(t, server.port);
    t.equal(version(), CLUSTER_VERSION, 'so that the earlier release refuses the directory');
  });
}

for (const release of selected(RECORDED)) {
  scaledTest(`${release}: a sharded server opens, and so does its backup`, async (t) => {
    const pathOf = (name: string): string => join(root, release, name);
    await restore({ from: pathOf('serve-sharded.backup'), dataDir: pathOf('serve-restored') });
    for (const name of ['serve-sharded', 'serve-restored']) {
      await using server = await startServer({ ...storageAt(pathOf(name)), port: 0 });
      // MGET needs all its keys in one group.
      if (server.groups.length > 1) await server.store.admin.leave(2);
      await checkRedisData(t, server.port, name === 'serve-restored');
    }
  });
}

repeatTest('0.1.1: a cluster of three servers opens, and its topology can change', async (t) => {
  await using _ports = await lockRecordedPorts();
  const peerPorts = [20_401, 20_402, 20_403];
  const list = peerPorts.map((port) => `127.0.0.1:${port}`);
  const servers = await Promise.all(
    peerPorts.map((peerPort, at) => {
      return startServer({
        dataDir: join(root, '0.1.1', `server-${at + 1}`),
        port: 0,
        join: list,
        peerPort,
      });
    }),
  );
  t.teardown(() => Promise.all(servers.map((it) => it.close())));
  await checkRedisData(t, servers[1]?.port ?? 0);
  await servers[0]?.store.admin.join(2);
  await servers[2]?.store.admin.leave(1);
  await checkRedisData(t, servers[2]?.port ?? 0);
});

for (const release of selected(RELEASES)) {
  scaledTest(`${release}: the stores and the state machine of a program open`, async (t) => {
    for (const name of ['store-data', 'shard-data']) {
      const store = await startStore({ dataDir: join(root, release, name) });
      const clerk = store.clerk();
      t.same(
        await Promise.all(range(400).map((at) => clerk.get(`key-${at}`))),
        range(400).map((at) => `value-${at}`),
      );
      await checkRevisions(t, clerk, 400);
      await store.close();
    }
    const stateMachine = join(root, release, 'tally.mjs');
    const tally = await startReplicated({
      stateMachine,
      dataDir: join(root, release, 'tally-data'),
    });
    t.teardown(() => tally.close());
    const entryOf = (key: number) => ({ at: new Date(key), weights: new Float64Array([key / 2]) });
    t.same(await tally.read(undefined), new Map(range(200).map((key) => [key, entryOf(key)])));
  });
}

for (const release of selected(['0.2.0', ...RECORDED])) {
  scaledTest(`${release}: durable statecharts continue, also from their backup`, async (t) => {
    const pathOf = (name: string): string => join(root, release, name);
    await restore({ from: pathOf('durable.backup'), dataDir: pathOf('restored') });
    for (const name of ['durable-data', 'restored']) {
      await using durable = await startDurable({
        machines: { order },
        history: release !== '0.2.0',
        ...storageAt(pathOf(name)),
      });
      await durable.get('order', '190').waitFor((snapshot) => snapshot.matches('paid'));
      const unpaid = durable.get('order', '199');
      const snapshot = await unpaid.send({ type: 'note' }, { idempotencyKey: 'once' });
      t.match(snapshot, { value: 'unpaid', context: { notes: 1, at: new Date(199) } });
      t.equal((await unpaid.timers()).length, 1);
      if (release === '0.2.0') continue;
      const steps = await durable.get('order', '190').history();
      t.same(
        steps.map(({ source, to }) => `${source} ${to}`),
        ['create unpaid', 'send paying', 'actor paid'],
      );
    }
  });
}

for (const release of selected(RECORDED).filter((it) => clusterVersionOf(it) >= 4)) {
  const pathOf = (name: string): string => join(root, release, name);

  scaledTest(
    `${release}: entries open with their revisions and TTLs, also from a backup`,
    async (t) => {
      const recorded: Entry[] = JSON.parse(readFileSync(pathOf('entries.json'), 'utf8'));
      const pairOf = ({ key, value }: Entry) => [key, value];
      const kept = recorded.filter(({ key }) => !key.endsWith('expired'));
      await restore({ from: pathOf('entries.backup'), dataDir: pathOf('entries-restored') });
      for (const name of ['entries-data', 'entries-restored']) {
        await using store = await startStore(storageAt(pathOf(name)));
        const clerk = store.clerk();
        for (const key of ['{snapshot}expired', '{log}expired']) {
          await until(async () => (await clerk.get(key)) === null);
        }
        const entries = [];
        for await (const entry of clerk.list()) entries.push(entry);
        t.strictSame(entries.map(pairOf), kept.map(pairOf), name);
        for (const [at, { revision }] of entries.entries()) {
          const before = (kept[at] as Entry).revision;
          if (name === 'entries-data') t.equal(revision, before);
          else t.ok(revision > before, 'a restore raises all revisions');
        }
      }
    },
  );

  scaledTest(
    `${release}: a retry keeps its idempotency key and its count of attempts`,
    async (t) => {
      const keys: string[] = [];
      const charge = fromPromise<string>(async ({ self }) => {
        keys.push(idempotencyKeyOf(self));
        throw new Error('unavailable');
      });
      await using durable = await startDurable({
        machines: { order: order.provide({ actors: { charge } }) },
        retries: { charge: { maxAttempts: 3, backoff: { initialMs: 1 } } },
        dataDir: pathOf('retry-data'),
        onError: () => {},
      });
      await until(async () => (await durable.count('order')).failed === 1);
      const key = readFileSync(pathOf('retry-key'), 'utf8');
      t.strictSame(keys, [key, key], 'the first of three attempts was recorded');
    },
  );
}

const VIDEO_IDS = PLACES.flatMap(videoIdsOf);

/** Reads the shards without a worker, which would change the backlogs and the deploys. */
async function checkBacklogsAndDeploys(t: Test, servers: string[]): Promise<void> {
  const access = await connectToServers('durable', 'caller', { servers });
  try {
    const reader = shardReaderOf(access, 60_000);
    const query = { machines: ['video', backlogOf(['encode', 'scan'])], limit: VIDEO_IDS.length };
    const backlogs = await askAllShards(reader, READ_WAITING, query);
    t.equal(backlogs.flatMap((it) => it.unixMicros).length, VIDEO_IDS.length, 'every job waits');
    const deploys = await reader.ask(0, LIST_DEPLOYS, { sinceMicros: 0 });
    for (const place of PLACES) {
      const own = deploys.filter(({ machine }) => machine === `reminder-${place}`);
      t.match(own, [{ isRolledBack: false }, { isRolledBack: true }]);
    }
    t.equal(deploys.find(({ machine }) => machine === 'reminder-log')?.hosts.length, 1);
  } finally {
    await access.close();
  }
}

async function checkWaitingWork(t: Test, servers: string[]): Promise<void> {
  const encoded: string[] = [];
  const encode = fromPromise<void, string>(async ({ input }) => void encoded.push(input));
  await using worker = await connectDurable({
    servers,
    machines: {
      video: video.provide({ actors: { encode } }),
      signup: signupWith(() => t.fail('the action of an interrupted create ran again')),
      'reminder-snapshot': reminder,
      'reminder-log': reminder,
    },
    concurrency: { encode: 1, scan: 1 },
    repeatActions: false,
    onError: () => {},
  });
  await until(async () => (await worker.count('video')).states.done === VIDEO_IDS.length);
  t.same(encoded, VIDEO_IDS, 'each job of the backlog runs once, oldest first');
  for (const place of PLACES) {
    const ref = worker.get(`reminder-${place}`, '1');
    t.same((await ref.getSnapshot()).context, { reminders: 0 });
    t.same((await ref.retry()).context, { reminders: 1 }, 'retry delivers the event');
    const repeated = worker.create('signup', place, { idempotencyKey: 'once' });
    await t.rejects(repeated, { code: 'STEP_FAILED', cause: { code: 'INTERRUPTED' } });
  }
}

for (const release of selected(RECORDED).filter((it) => clusterVersionOf(it) >= 5)) {
  const pathOf = (name: string): string => join(root, release, name);

  scaledTest(
    `${release}: backlogs, rollbacks and retries continue, also from a backup`,
    async (t) => {
      await restore({ from: pathOf('shared.backup'), dataDir: pathOf('shared-restored') });
      for (const name of ['shared-data', 'shared-restored']) {
        const [peerPort = 0] = await freePorts(1);
        const servers = [`127.0.0.1:${peerPort}`];
        await using _server = await startDurable({
          machines: { other: createMachine({}) },
          dataDir: pathOf(name),
          join: servers,
          peerPort,
        });
        await checkBacklogsAndDeploys(t, servers);
        await checkWaitingWork(t, servers);
        // A worker would run the next attempt, and so replace the recorded error.
        await using caller = await connectDurable({ servers, machines: { order }, worker: false });
        t.equal((await caller.count('order')).retryingPromise, PLACES.length);
        for (const place of PLACES) {
          t.match(await caller.get('order', place).promiseRetries(), [{ error: /unavailable/ }]);
        }
      }
    },
  );

  scaledTest(
    `${release}: a cursor resumes with every value and the ends of transactions`,
    async (t) => {
      await using store = await startStore({ dataDir: pathOf('changes-data') });
      const clerk = store.clerk();
      const cursor = readFileSync(pathOf('changes-cursor'), 'utf8');
      const changes = [];
      for await (const change of clerk.watch({
        prefix: '{a}watched/',
        cursor,
        transactions: true,
      })) {
        if (change.type === 'synced') break;
        const value = change.value?.replace(SHARED_VALUE, 'shared');
        changes.push([change.key, value, change.endsTransaction]);
      }
      const keys = PLACES.map((place) => `{a}watched/${place}`);
      const expected = keys.flatMap((key) => [
        [key, 'shared', true],
        [key, 'shared!', true],
        [key, 'small', false],
        [`${key}-copy`, 'shared', true],
      ]);
      t.same(changes, expected);
      for (const key of keys)
        t.ok(Number.isFinite(await clerk.getTtl(key)), 'the put kept the TTL');
      for (const place of PLACES) t.ok((await clerk.get(`{a}unwatched/${place}`)) === SHARED_VALUE);
    },
  );
}

for (const release of selected(RECORDED).filter((it) => clusterVersionOf(it) >= 6)) {
  const pathOf = (name: string): string => join(root, release, name);

  scaledTest(`${release}: events with shared handlers arrive, also from a backup`, async (t) => {
    await restore({ from: pathOf('ticker.backup'), dataDir: pathOf('ticker-restored') });
    for (const name of ['ticker-data', 'ticker-restored']) {
      await using durable = await startDurable({
        machines: { ticker },
        ...storageAt(pathOf(name)),
      });
      for (const [id, input] of Object.entries({ plain: 1, structured: new Date(1) })) {
        const ref = durable.get('ticker', id);
        await until(async () => (await ref.timers()).length === 0);
        t.same((await ref.getSnapshot()).context, { ticks: TICKS, input });
      }
    }
  });

  scaledTest(`${release}: persistent actors keep their states, timers and invokes`, async (t) => {
    const options = { module: SYSTEM_MODULE, dataDir: pathOf('actors-data') };
    await using system = await startSystem<typeof recorded>(options);
    const { inbox, pending, finished, parallel } = system.actors;
    const { context } = await pending.waitFor((it) => it.context.receipt !== undefined);
    t.strictSame([context.values, context.receipt], [VALUES, 'sent report']);
    const { received } = (await inbox.waitFor((it) => it.context.received.length === 4)).context;
    t.same(received.toSorted(), ['after', 'delayed', 'raised', 'recorded']);
    await pending.send({ type: 'edit' });
    t.same((await pending.getSnapshot()).value, { editing: 'filled' });
    t.match(await finished.getSnapshot(), { status: 'done', output: { isFinished: true } });
    t.same([...(await parallel.getSnapshot()).tags], ['unpacked', 'paid']);
    await parallel.send({ type: 'pack' });
    t.same((await parallel.getSnapshot()).value, { payment: 'paid', packing: 'packed' });
  });
}

for (const release of selected(RECORDED).filter((it) => clusterVersionOf(it) >= 7)) {
  const pathOf = (name: string): string => join(root, release, name);

  scaledTest(`${release}: a system keeps its messages, dead letters and keys`, async (t) => {
    for (const name of ['ledger-data', 'ledger-backup']) {
      await using system = await startSystem<typeof ledger>({
        module: LEDGER_MODULE,
        dataDir: pathOf(name),
      });
      await checkLedger(t, system, pathOf('ledger'));
    }
  });

  scaledTest(`${release}: messages still wait for their missing instance`, async (t) => {
    await restore({ from: pathOf('waiting.backup'), dataDir: pathOf('waiting-restored') });
    for (const name of ['waiting-data', 'waiting-restored']) {
      await using durable = await startDurable({
        machines: { courier, mailbox },
        ...storageAt(pathOf(name)),
      });
      for (const place of PLACES) {
        const ref = await durable.create('mailbox', place);
        const { context } = await ref.waitFor((it) => it.context.received.includes('timed'));
        t.same(context.received, ['immediate', 'delayed', 'timed']);
      }
    }
  });

  scaledTest(`${release}: a replay repeats the random values and times of apply`, async (t) => {
    const options = { stateMachine: pathOf('raffle.mjs'), dataDir: pathOf('raffle-data') };
    await using raffle = await startReplicated(options);
    t.same(await raffle.read(undefined), JSON.parse(readFileSync(pathOf('raffle.json'), 'utf8')));
  });

  // Copy the directory now, because another test upgrades it.
  cpSync(pathOf('entries-data'), pathOf('deleted-data'), { recursive: true });
  scaledTest(`${release}: a deleted key does not repeat its versions`, async (t) => {
    await using store = await startStore({ dataDir: pathOf('deleted-data') });
    for (const place of PLACES) t.ok((await store.clerk().put(`{${place}}deleted`, 'new')) > 1);
  });
}

for (const directory of selected(RECORDED)
  .flatMap((it) => [`${it}/family-data`, `${it}/family-backup`])
  .filter((it) => existsSync(join(root, it)))) {
  scaledTest(`${directory}: a family keeps its members, and their deadlines`, async (t) => {
    const options = { module: FAMILY_MODULE, dataDir: join(root, directory) };
    await using system = await startSystem<typeof family>(options);
    const { basket } = system.families;
    const keys = (await basket.list()).map(({ key }) => key);
    t.same(keys.toSorted(), KEYS.toSorted());
    for (const key of KEYS) {
      const member = await basket.get(key).getSnapshot();
      t.same(
        [member?.value, member?.context.items],
        [key === 'a' ? 'expired' : 'open', ['first', key]],
      );
    }
  });
}

for (const directory of selected(RECORDED)
  .flatMap((it) => [`${it}/migrated-data`, `${it}/migrated-backup`])
  .filter((it) => existsSync(join(root, it)))) {
  scaledTest(`${directory}: members keep their version and their finishing time`, async (t) => {
    const options = { module: MIGRATED_MODULE, dataDir: join(root, directory) };
    await using system = await startSystem<typeof migrated>(options);
    const { basket } = system.families;
    t.equal(await basket.get(FINISHED_KEY).getSnapshot(), undefined);
    for (const key of KEYS.filter((it) => it !== FINISHED_KEY)) {
      const member = await basket.get(key).getSnapshot();
      t.same([member?.value, member?.context.items], ['filling', ['first', key, 'migrated']]);
    }
  });
}

repeatTest('0.8.0: members whose records have no version migrate once', async (t) => {
  const folder = join(root, 'unversioned');
  unpackReleased(folder, 'released-0.8.0');
  const options = { module: MIGRATED_MODULE, dataDir: join(folder, 'family-data') };
  await using system = await startSystem<typeof migrated>(options);
  for (const key of KEYS) {
    const member = await system.families.basket.get(key).getSnapshot();
    t.same([member?.value, member?.context.items], ['filling', ['first', key, 'migrated']]);
  }
});

// A rebuild from the other replicas would hide a misread log id or checksum from the tests above.
scaledTest('no recorded replica was rebuilt as corrupt', async (t) => {
  t.same(
    pathsBelow(root).filter((path) => path.includes('.corrupt')),
    [],
  );
});
