/** The killed clusters of every release open when all their servers start with this code. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import {
  type Clerk,
  type KvStore,
  restore,
  startDurable,
  startServer,
  startStore,
} from '../../../src/entry/lazy.js';
import { startSystem } from '../../../src/services/system/index.js';
import { pathsBelow } from '../../paths-below.js';
import { ask } from '../../store/bootstrap/fleet.js';
import { until } from '../../until.js';
import { checkRevisions } from '../../upgrade/revisions.js';
import {
  bracedKeysOf,
  courier,
  KEYS,
  lockRecordedPorts,
  mailbox,
  membersOf,
} from './released-clusters.js';
import { order, PLACES, TEN_YEARS_MS } from './released-contents.js';
import { releasesWith, unpackReleased } from './released-data.js';
import type ledger from './released-ledger.js';
import { LEDGER_MODULE } from './released-ledger.js';
import { checkLedger } from './released-ledger-contents.js';

file.setTimeout(0);

type Admin = Pick<ReturnType<KvStore['admin']>, 'leave' | 'query' | 'status' | 'transfer'>;

interface Service<Server> {
  start(options: object): Promise<Server>;
  adminOf(server: Server): Admin;
  /** Checks the recorded data. It runs several times, at different servers. */
  check(server: Server): Promise<void>;
  /** Adds 1 to a counter that the recording lacks, and returns the count. */
  increment(server: Server): Promise<unknown>;
}

/** At cluster version 1, log time could differ from the wall clock by up to a second. */
const CLOCK_SLACK_MS = 2_000;

const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'));

/** A rebuild from the other replicas would hide a misread log id or checksum. */
const corruptPathsBelow = (folder: string): string[] =>
  pathsBelow(folder).filter((path) => path.includes('.corrupt'));

function unpack(t: Test, release: string, kind: string): string {
  unpackReleased(t.testdir(), `clusters-${release}`);
  return join(t.testdirName, kind);
}

/** Starts all servers, and waits until the cluster has the current version. */
async function open<Server extends AsyncDisposable>(
  folder: string,
  service: Pick<Service<Server>, 'start'>,
) {
  const members = membersOf(folder);
  const servers = await Promise.all(members.map((member) => service.start(member)));
  for (const { dataDir } of members) {
    await until(() => readJson(join(dataDir, 'conclave-data.json')).version === CLUSTER_VERSION);
  }
  const close = async () =>
    void (await Promise.all(servers.map((it) => it[Symbol.asyncDispose]())));
  return { servers, [Symbol.asyncDispose]: close };
}

/** Makes a server lead the controller and every group, so that its replicas answer the reads. */
async function lead(admin: Admin, server: string): Promise<void> {
  await until(async () => {
    const { controller, groups } = await admin.status();
    const transfers = [controller, ...groups].map(({ replicas }, gid) => {
      const replica = replicas.find(({ node }) => node.endsWith(`@${server}`));
      return admin.transfer(gid, replica?.node ?? '');
    });
    return (await Promise.allSettled(transfers)).every(({ status }) => status === 'fulfilled');
  });
}

async function checkCluster<Server extends AsyncDisposable>(
  t: Test,
  folder: string,
  service: Service<Server>,
): Promise<void> {
  await using _ports = await lockRecordedPorts();
  const { owners } = readJson(`${folder}.json`);
  const names = membersOf(folder).map(({ name }) => name);
  {
    await using cluster = await open(folder, service);
    for (const [at, server] of cluster.servers.entries()) {
      await lead(service.adminOf(server), names[at] as string);
      t.same((await service.adminOf(server).query()).owners, owners);
      await service.check(server);
      t.equal(await service.increment(server), at + 1, `${names[at]} accepts a write`);
    }
  }
  await using restarted = await open(folder, service);
  const server = restarted.servers[0] as Server;
  await service.adminOf(server).leave(1);
  await service.check(server);
  t.equal(await service.increment(server), names.length + 1, 'after a restart and a move');
  t.same(corruptPathsBelow(folder), []);
}

async function checkRedis(t: Test, release: string): Promise<void> {
  const folder = unpack(t, release, 'redis');
  const { startedMs } = readJson(`${folder}.json`);
  await checkCluster(t, folder, {
    start: (options) => startServer({ ...options, port: 0 }),
    adminOf: ({ store }) => store.admin,
    increment: ({ port }) => ask(port, 'INCR', 'count'),
    check: async ({ port }) => {
      t.same(await Promise.all(KEYS.map((key) => ask(port, 'GET', key))), KEYS);
      for (const place of PLACES) {
        t.equal(await ask(port, 'GET', place), 'abc');
        const usedMs = TEN_YEARS_MS - Number(await ask(port, 'PTTL', `expiring-${place}`));
        const ageMs = Math.abs(Date.now() - startedMs);
        t.ok(Math.abs(usedMs) <= ageMs + CLOCK_SLACK_MS, `a TTL has lost ${usedMs} ms`);
      }
    },
  });
}

async function checkKeys(t: Test, clerk: Clerk): Promise<void> {
  const braced = PLACES.flatMap(bracedKeysOf);
  const keys = [...KEYS, ...braced];
  t.same(await Promise.all(keys.map((key) => clerk.get(key))), keys);
  await checkRevisions(t, clerk, KEYS.length);
  for (const key of braced) t.match((await clerk.list({ prefix: key }).next()).value, { key });
  for (const place of PLACES) t.equal(await clerk.get(place), 'abc');
}

async function checkStore(t: Test, release: string): Promise<void> {
  const folder = unpack(t, release, 'store');
  await checkCluster(t, folder, {
    start: startStore,
    adminOf: (store) => store.admin(),
    increment: async (store) => {
      await store.clerk().append('count', 'x');
      return (await store.clerk().get('count'))?.length;
    },
    check: async (store) => {
      const clerk = store.clerk();
      await checkKeys(t, clerk);
      for (const place of PLACES)
        t.equal(await clerk.lock(`lock-${place}`).tryAcquire(), undefined);
    },
  });
  // Cluster version 1 has no online backup.
  if (release === '0.1.1') return;
  const dataDir = `${folder}-restored`;
  await restore({ from: `${folder}.backup`, dataDir });
  await using restored = await startStore({ dataDir, replicas: 1 });
  await checkKeys(t, restored.clerk());
}

async function checkDurable(t: Test, release: string): Promise<void> {
  const machines = { order, courier, mailbox };
  // Cluster version 2 has no history, and no creation times.
  const recordedSteps = release === '0.2.0' ? [] : ['create unpaid', 'send paying'];
  await checkCluster(t, unpack(t, release, 'durable'), {
    start: (options) => startDurable({ ...options, machines, history: true, onError: t.error }),
    adminOf: ({ store }) => store.admin(),
    increment: async (durable) => {
      const ref = durable.get('mailbox', 'count');
      return (await ref.send({ type: 'add' }, { create: true })).context.received.length;
    },
    check: async (durable) => {
      for (const place of PLACES) {
        const unpaid = durable.get('order', `unpaid-${place}`);
        const snapshot = await unpaid.send({ type: 'note' }, { idempotencyKey: 'once' });
        t.match(snapshot, { value: 'unpaid', context: { notes: 1, at: new Date(1) } });
        t.equal((await unpaid.timers()).length, 1);

        const paying = durable.get('order', `paying-${place}`);
        await paying.waitFor((it) => it.matches('paid'));
        const steps = (await paying.history()).map(({ source, to }) => `${source} ${to}`);
        t.same(steps, [...recordedSteps, 'actor paid']);

        const recipient = durable.get('mailbox', place);
        const { context } = await recipient.waitFor((it) => it.context.received.includes('timed'));
        t.same(context.received, ['immediate', 'delayed', 'timed']);
      }
      const hasCreationTime = [];
      for await (const { createdAt } of durable.list('order')) hasCreationTime.push(!!createdAt);
      t.same(hasCreationTime, Array(2 * PLACES.length).fill(release !== '0.2.0'));
    },
  });
}

async function checkSystem(t: Test, release: string): Promise<void> {
  const folder = unpack(t, release, 'system');
  const start = (options: object) =>
    startSystem<typeof ledger>({ ...options, module: LEDGER_MODULE });
  await using _ports = await lockRecordedPorts();
  for (const _start of ['after the kill', 'after a restart']) {
    await using cluster = await open(folder, { start });
    for (const server of cluster.servers) await checkLedger(t, server, folder);
  }
  t.same(corruptPathsBelow(folder), []);
  await using restored = await start({ dataDir: `${folder}-backup` });
  await checkLedger(t, restored, folder);
}

const RELEASES = releasesWith('clusters');
const CHECKS = { redis: checkRedis, store: checkStore, durable: checkDurable, system: checkSystem };
/** The first release that has each kind of cluster, unless all have it. */
const SINCE: Record<string, string> = { durable: '0.2.0', system: '0.10.0' };

for (const release of RELEASES) {
  for (const [kind, check] of Object.entries(CHECKS)) {
    const isRecorded = RELEASES.indexOf(release) >= RELEASES.indexOf(SINCE[kind] ?? release);
    if (!isRecorded) continue;
    test(`${release} ${kind}: a killed cluster opens whole, upgrades and restarts`, (t) => {
      return check(t, release);
    });
  }
}
