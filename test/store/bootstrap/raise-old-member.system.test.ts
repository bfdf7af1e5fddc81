/** A member below cluster version 7 is raised at its start, but never while an old peer runs. */
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { CLUSTER_VERSION, RUNNING_VERSION_MIN } from '../../../actors/cluster-version.js';
import { ActorSystem, startStore } from '../../../src/entry/lazy.js';
import { Certificates } from '../../../src/runtime/gateway/certificates.js';
import { IdentityFile } from '../../../src/runtime/gateway/identity-file.js';
import { parsePlace } from '../../../src/runtime/gateway/place.js';
import type { Answerer } from '../../../src/runtime/gateway/questions.js';
import { SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import {
  supportedVersionOf,
  VERSION_FILE,
} from '../../../src/runtime/storage/directory/data-directory.js';
import { readLogIdentity } from '../../../src/runtime/storage/disk/disk-log-identity.js';
import { bootstrap } from '../../../src/store/bootstrap/bootstrap.js';
import { openBootstrapListener } from '../../../src/store/bootstrap/bootstrap-listener.js';
import { writeClusterFile } from '../../../src/store/bootstrap/cluster-file.js';
import { introductionOf } from '../../../src/store/bootstrap/introduction.js';
import { raiseOldMember } from '../../../src/store/bootstrap/raise-old-member.js';
import { sizeOf } from '../../../src/store/topology/sharded-layout.js';
import { repeatTest, test } from '../../repeats.js';
import { Authority, NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { until } from '../../until.js';
import { freePorts } from './fleet.js';

file.setTimeout(0);

const CLUSTER = 'shop';

function setVersion(dataDir: string, version: number): void {
  writeFileSync(join(dataDir, VERSION_FILE), JSON.stringify({ format: 'conclave-data', version }));
}

function contentsOf(dataDir: string): string[] {
  return readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).map((name) => {
    const path = join(dataDir, name);
    return statSync(path).isFile() ? `${name} ${readFileSync(path, 'latin1')}` : name;
  });
}

/** The directory of `a` at cluster version 4, with a log and a journal. `b` has moved once. */
async function oldMember(t: Test) {
  const root = t.testdir({
    a: { actors: { c1: { '00000001.log': 'log' }, 'journal.0': { '00000001.log': 'copies' } } },
  });
  const dataDir = join(root, 'a');
  const ports = await freePorts(4);
  const [a = '', b = '', formerB = '', elsewhere = ''] = ports.map((port) => `127.0.0.1:${port}`);
  const members = [
    { name: 'a', place: a, disk: 'a' },
    { name: 'b', place: formerB, disk: 'b' },
  ];
  const whereabouts = { place: a, join: [a], addresses: { b }, mayBeOutdated: false };
  writeClusterFile(dataDir, { cluster: CLUSTER, name: 'a', members, whereabouts }, true);
  setVersion(dataDir, 4);
  const warnings: string[] = [];
  const raise = (list: string[], options: { certs?: string; signal?: AbortSignal } = {}) => {
    const warn = (message: string) => void warnings.push(message);
    return raiseOldMember({ dataDir, signal: undefined, warn, ...options }, list, () => {});
  };
  return { root, dataDir, a, b, elsewhere, warnings, raise };
}

/** Plays a running server, and returns a function that stops it. */
async function peerAt(t: Test, address: string, answerer: Answerer, certs?: string) {
  const transport = new SocketTransport(certs === undefined ? undefined : new Certificates(certs));
  const listener = await openBootstrapListener(transport, parsePlace(address), answerer);
  t.teardown(() => listener.close());
  return () => listener.close();
}

function memberWith(clusterVersion: number | undefined, cluster = CLUSTER): Answerer {
  return async () => ({ ...introductionOf(cluster, 'b', ''), clusterVersion });
}

test('old member: the start is refused, without a change, while an old peer runs', async (t) => {
  const { dataDir, a, b } = await oldMember(t);
  const before = contentsOf(dataDir);
  for (const version of [undefined, 2, 5]) {
    const stop = await peerAt(t, b, memberWith(version));
    await t.rejects(startStore({ dataDir, join: [a, b], peerPort: parsePlace(a).port }), {
      code: 'REFUSED',
      message: new RegExp(`'b' at ${b} still runs at version ${version ?? 1}.*Stop all servers`),
    });
    stop();
  }
  t.same(contentsOf(dataDir), before);
});

test('old member: a member that has lost its files still asks its peers', async (t) => {
  const { dataDir, a, b, raise } = await oldMember(t);
  new IdentityFile(dataDir, 'a').know('b', { id: 'b', life: 1 });
  rmSync(join(dataDir, 'cluster.json'));
  const stop = await peerAt(t, b, memberWith(4));
  await t.rejects(raise([a, b]), { code: 'REFUSED' });
  t.equal(supportedVersionOf(dataDir), 4);
  stop();
  await raise([a, b]);
  t.equal(supportedVersionOf(dataDir), RUNNING_VERSION_MIN);
  t.ok(readLogIdentity(join(dataDir, 'actors', 'c1')));
});

test('old member: wrong options, and a start without join, change nothing', async (t) => {
  const { dataDir, a } = await oldMember(t);
  const before = contentsOf(dataDir);
  await t.rejects(startStore({ dataDir, join: [a], name: 'z' }), { code: 'USAGE' });
  for (const start of [() => startStore({ dataDir }), () => ActorSystem.start({ dataDir })]) {
    await t.rejects(start() as Promise<unknown>, {
      code: 'DATA_VERSION',
      message: /stop all servers.*--join/,
    });
  }
  t.same(contentsOf(dataDir), before);
});

test('old member: a peer counts at its given or stored address, but not for a copy', async (t) => {
  const { dataDir, a, b, elsewhere, raise } = await oldMember(t);
  const stop = await peerAt(t, elsewhere, memberWith(5));
  await t.rejects(raise([elsewhere]), { code: 'REFUSED' }, 'all servers have moved');
  stop();
  await peerAt(t, b, memberWith(5));
  await t.rejects(raise([a]), { code: 'REFUSED' }, 'the list omits the peer');
  await raise([elsewhere]);
  t.equal(supportedVersionOf(dataDir), RUNNING_VERSION_MIN, 'a copy runs in another environment');
});

test('old member: upgraded peers, other clusters and idle proxies do not count', async (t) => {
  const { dataDir, a, b, elsewhere, raise } = await oldMember(t);
  await peerAt(t, b, memberWith(CLUSTER_VERSION));
  await peerAt(t, elsewhere, memberWith(5, 'another'));
  const proxy = createServer((socket) => socket.resume().end());
  t.teardown(() => void proxy.close());
  await new Promise<void>((resolve) => proxy.listen(parsePlace(a), resolve));
  await raise([a, b, elsewhere]);
  t.equal(supportedVersionOf(dataDir), RUNNING_VERSION_MIN);
  t.ok(readLogIdentity(join(dataDir, 'actors', 'c1')), 'the log has the record that it now needs');
});

test('old member: the start waits for a peer that has not given its version', async (t) => {
  const { dataDir, a, b, warnings, raise } = await oldMember(t);
  let answerer: Answerer = () => Promise.reject(new Error('it is still starting'));
  await peerAt(t, b, (question) => answerer(question));
  const raised = raise([a, b]);
  await until(() => warnings.length > 0);
  t.match(warnings, [new RegExp(`waiting to upgrade .*${b}: it is still starting`)]);
  answerer = memberWith(5);
  await t.rejects(raised, { code: 'REFUSED' });
  t.equal(supportedVersionOf(dataDir), 4);
});

test('old member: a wrong certificate hides no peer', { skip: NO_OPENSSL }, async (t) => {
  const { root, dataDir, a, b, warnings, raise } = await oldMember(t);
  const certs = new Authority(join(root, 'ca')).issue(join(root, 'certs'));
  const other = new Authority(join(root, 'other-ca')).issue(join(root, 'other'));
  await peerAt(t, b, memberWith(5), certs);
  await t.rejects(raise([a, b], { certs }), { code: 'REFUSED' });
  const abort = new AbortController();
  const raised = raise([a, b], { certs: other, signal: abort.signal });
  await until(() => warnings.length > 0 || supportedVersionOf(dataDir) > 4);
  abort.abort(new Error('stopped'));
  await t.rejects(raised, /stopped/);
  t.match(warnings, [/waiting to upgrade .*certificate/]);
  t.equal(supportedVersionOf(dataDir), 4);
});

/** Three stopped servers that hold one key. */
async function stoppedCluster(t: Test) {
  const root = t.testdir();
  const ports = await freePorts(3);
  const dataDirs = ports.map((port) => join(root, `${port}`));
  const optionsOf = (at: number) => ({
    dataDir: dataDirs[at] as string,
    peerPort: ports[at] as number,
    join: ports.map((port) => `127.0.0.1:${port}`),
  });
  const start = async (at: number) => {
    const store = await startStore(optionsOf(at));
    t.teardown(() => store.close());
    return store;
  };
  const first = await Promise.all([start(0), start(1), start(2)]);
  await first[0].clerk().put('k', 'v');
  await Promise.all(first.map((it) => it.close()));
  return { dataDirs, optionsOf, start };
}

test('old member: members start together or late, and then finish the upgrade', async (t) => {
  const { dataDirs, start } = await stoppedCluster(t);
  for (const dataDir of dataDirs) setVersion(dataDir, 5);
  const [store] = await Promise.all([start(0), start(1)]);
  t.equal(await store.clerk().get('k'), 'v');
  t.same(dataDirs.map(supportedVersionOf), [RUNNING_VERSION_MIN, RUNNING_VERSION_MIN, 5]);
  await start(2);
  await until(() => dataDirs.every((it) => supportedVersionOf(it) === CLUSTER_VERSION));
});

repeatTest(
  'old member: a member that rebuilds its files keeps the version of its cluster',
  async (t) => {
    const { dataDirs, optionsOf, start } = await stoppedCluster(t);
    for (const dataDir of dataDirs) setVersion(dataDir, RUNNING_VERSION_MIN);
    await Promise.all([start(0), start(1)]);
    const dataDir = dataDirs[2] as string;
    const layout = join(dataDir, 'shards.json');
    for (const loseLayout of [() => rmSync(layout), () => writeFileSync(layout, '{"vers')]) {
      rmSync(join(dataDir, 'cluster.json'));
      loseLayout();
      // The cluster cannot finish its upgrade, because this server stops before it connects.
      const rest = { wishes: sizeOf({}), sessionTtlMicros: 1, signal: undefined, warn: () => {} };
      await bootstrap({ ...optionsOf(2), ...rest });
      t.same(
        dataDirs.map(supportedVersionOf),
        dataDirs.map(() => RUNNING_VERSION_MIN),
      );
    }
    t.equal(await (await start(2)).clerk().get('k'), 'v');
    await until(() => dataDirs.every((it) => supportedVersionOf(it) === CLUSTER_VERSION));
  },
);
