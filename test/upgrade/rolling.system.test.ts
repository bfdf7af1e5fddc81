/** Follows "Upgrading" in the operations guide, from each earlier release and under load. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { packageVersion } from '../../src/runtime/platform/package-version.js';
import type { MeasuredServer } from '../../src/store/topology/server-report.js';
import { checkLinearizable, models } from '../../src/tools/checker/public.js';
import { ask, Fleet, freePorts, until } from '../bootstrap/fleet.js';
import { conclave, MAIN } from '../cli/child.js';
import { commandsUnder } from '../docs/procedures.js';
import { WireClient } from '../redis/wire-client.js';
import { Load } from './load.js';
import { previousRelease, type Release, skip } from './previous-release.js';

file.setTimeout(0);

const NAMES = ['a', 'b', 'c'];
const HOUR_MS = 3_600_000;
/** Release 0.1.0 lets log time differ from the wall clock by up to a second. */
const CLOCK_SLACK_MS = 2_000;
/** How either release reports a replica that has crashed. */
const CRASH = /^.*(MalformedMessage|entry (of )?kind|snapshot (of )?version|TypeError).*$/m;

const [SERVERS = [], STOP = [], STATUS = [], FINISH = []] = commandsUnder('Upgrading').map(
  (command) => command.split(' ').slice(1),
);

interface Status {
  readonly clusterVersion?: number;
  readonly groups: readonly {
    readonly group: number;
    readonly replicas: readonly { readonly node: string; readonly snapshotIndex: number | null }[];
  }[];
}

class Cluster {
  readonly fleet: Fleet;
  readonly load: Load;
  readonly #running = new Set<string>();
  readonly #old: Release;

  constructor(t: Test, fleet: Fleet, old: Release) {
    this.#old = old;
    this.fleet = fleet;
    this.load = new Load(NAMES, (name) => (this.#running.has(name) ? fleet.get(name).port : 0));
    t.teardown(() => Promise.all([this.load.stop(), fleet.killAll()]));
  }

  async start(release: 'old' | 'new', ...names: string[]): Promise<void> {
    const main = release === 'new' ? MAIN : previousRelease('src/cli/main.js', this.#old);
    for (const name of names) this.fleet.start(name, { main });
    for (const name of names) this.#running.add(name);
    await this.until(async () => names.every((name) => this.fleet.get(name).port > 0));
    await this.progress();
  }

  /** Stops a server as the guide says. */
  async stop(name: string): Promise<void> {
    const { code, stderr } = await this.run(name, STOP);
    if (code !== 0) throw new Error(stderr);
    this.#running.delete(name);
    await this.fleet.get(name).ended;
  }

  async kill(name: string): Promise<void> {
    this.#running.delete(name);
    await this.fleet.get(name).end('SIGKILL');
  }

  /** Runs a command line of this release against a server. */
  run(name: string, words: readonly string[]) {
    return conclave([...words, '--port', String(this.fleet.get(name).port)]);
  }

  async admin(name: string, ...words: string[]): Promise<string> {
    return String(await ask(this.fleet.get(name).port, 'CONCLAVE.ADMIN', ...words));
  }

  async status(name: string): Promise<Status> {
    return JSON.parse(await this.admin(name, 'status'));
  }

  dataVersion(name: string, fileName = 'conclave-data.json'): number {
    const path = join(this.fleet.dataOf(name), fileName);
    return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')).version : 1;
  }

  /** Like `until`, but fails as soon as a server crashes or writes a new format too early. */
  until(isSo: () => Promise<boolean>): Promise<void> {
    return until(async () => {
      for (const name of this.#running) {
        const { stderr, hasEnded } = this.fleet.get(name);
        if (hasEnded || CRASH.test(stderr)) throw new Error(`${name} has crashed: ${stderr}`);
        if (this.dataVersion(name, 'shards.json') > this.dataVersion(name)) {
          throw new Error(`${name} has written a new layout to an old data directory`);
        }
      }
      return isSo();
    });
  }

  /** Waits until the clients of every running server have completed more operations. */
  progress(): Promise<void> {
    const count = (name: string) => this.load.counts.get(name) ?? 0;
    const goals = [...this.#running].map((name) => [name, count(name) + 30] as const);
    return this.until(async () => goals.every(([name, goal]) => count(name) >= goal));
  }

  /** Makes a server lead a group, and waits for writes and for an expiry. */
  async lead(name: string, gid: number): Promise<void> {
    const servers: MeasuredServer[] = JSON.parse(await this.admin(name, 'servers'));
    const { replicas = [] } = servers.find(({ server }) => server === name) ?? {};
    const node = replicas.find((it) => it.startsWith(gid === 0 ? 'c' : `g${gid}`)) ?? '';
    await this.until(async () => (await this.admin(name, 'transfer', `${gid}`, node)) === 'OK');
    const { port } = this.fleet.get(name);
    await this.until(async () => (await ask(port, 'SET', 'brief', 'x', 'PX', '100')) === 'OK');
    await this.progress();
    await this.until(async () => (await ask(port, 'GET', 'brief')) === null);
  }

  /** Repeats a command at one server until a subscriber at another receives its message. */
  async deliver(from: string, command: string[], to: string, channel: string): Promise<void> {
    const subscriber = new WireClient(this.fleet.get(to).port);
    try {
      await subscriber.ask('SUBSCRIBE', channel);
      await this.until(async () => {
        await ask(this.fleet.get(from).port, ...command);
        return subscriber.rest.includes(channel);
      });
    } finally {
      subscriber.close();
    }
  }

  /** Starts a stopped server after the other two have compacted the entries that it lacks. */
  async startBehind(release: 'old' | 'new', name: string): Promise<void> {
    await this.progress();
    let index = Number.POSITIVE_INFINITY;
    for (const other of this.#running) {
      for (const gid of ['0', '1', '2']) await this.admin(other, 'snapshot', gid);
      index = Math.min(index, await this.#snapshotIndex(other));
    }
    if (index === 0) throw new Error('a replica has written no snapshot');
    await this.start(release, name);
    await this.until(async () => (await this.#snapshotIndex(name)) >= index);
  }

  /** The last entry in the snapshot of the server's replica of group 1. */
  async #snapshotIndex(name: string): Promise<number> {
    const replicas = (await this.status(name)).groups[0]?.replicas;
    return replicas?.find(({ node }) => node.endsWith(`@${name}`))?.snapshotIndex ?? 0;
  }
}

async function upgradeFirstServerAndRollBack(t: Test, cluster: Cluster): Promise<void> {
  t.match((await cluster.run('a', SERVERS)).stdout, /cluster version 1/);
  await cluster.stop('a');
  await cluster.startBehind('new', 'a');
  await cluster.lead('a', 1);
  await cluster.lead('a', 0);
  await ask(cluster.fleet.get('b').port, 'CONFIG', 'SET', 'notify-keyspace-events', 'K$');
  for (const [from, to] of [
    ['a', 'b'],
    ['b', 'a'],
  ] as const) {
    await cluster.deliver(from, ['PUBLISH', 'news', 'x'], to, 'news');
    for (const key of ['a', 'b'])
      await cluster.deliver(from, ['SET', key, 'x'], to, `__keyspace@0__:${key}`);
  }
  const waiting = /version 1: finish the upgrade of b \(release 0.1.0\), c \(release 0.1.0\)/;
  t.match(await cluster.admin('a', 'join', '3'), waiting, 'a new server refuses topology changes');
  t.match((await cluster.run('a', STATUS)).stdout, waiting);
  t.match((await cluster.run('a', FINISH)).stderr, waiting, 'a running server cannot be skipped');
  t.equal(await cluster.admin('a', 'move', '0,15', '1'), 'OK', 'shards move between releases');
  t.equal(await cluster.admin('b', 'add-replica', '2'), 'OK', 'an old server changes the topology');
  await cluster.until(async () => (await cluster.status('a')).groups[1]?.replicas.length === 4);
  const added = (await cluster.status('a')).groups[1]?.replicas[3]?.node ?? '';
  t.equal(await cluster.admin('b', 'remove-replica', '2', added), 'OK');
  for (const gid of ['0', '1']) t.equal(await cluster.admin('a', 'snapshot', gid), 'OK');
  await cluster.stop('a');
  t.equal(cluster.dataVersion('a'), 1);
  await cluster.start('old', 'a');
  await cluster.lead('a', 1);
}

async function upgradeAllServers(t: Test, cluster: Cluster): Promise<void> {
  for (const name of ['a', 'b']) {
    await cluster.stop(name);
    await cluster.start('new', name);
  }
  await cluster.kill('c');
  const waiting = /version 1: finish the upgrade of c \(unreachable\).*finish-upgrade c'/;
  await cluster.until(async () => waiting.test(await cluster.admin('a', 'join', '3')));
  await cluster.startBehind('old', 'c');
  await cluster.lead('c', 1);
  const servers: MeasuredServer[] = JSON.parse(await cluster.admin('a', 'servers'));
  const releases = servers.map(({ server, release }) => `${server} ${release}`);
  t.same(releases, [`a ${packageVersion()}`, `b ${packageVersion()}`, 'c 0.1.0']);
  t.same(
    NAMES.map((it) => cluster.dataVersion(it)),
    [1, 1, 1],
  );
  await cluster.stop('c');
  await cluster.start('new', 'c');
  for (const name of NAMES) {
    await cluster.until(async () => (await cluster.status(name)).clusterVersion === 3);
    t.equal(cluster.dataVersion(name), 3);
  }
  t.match((await cluster.run('c', STATUS)).stdout, /cluster version 3/);
}

test('upgrade: servers are upgraded one at a time while clients work', { skip }, async (t) => {
  const cluster = new Cluster(t, await Fleet.of(t, NAMES, '--groups', '2'), '0.1.0');
  await cluster.start('old', ...NAMES);
  const setAt = Date.now();
  t.equal(await ask(cluster.fleet.get('a').port, 'SET', 'lasting', 'x', 'PX', `${HOUR_MS}`), 'OK');
  await upgradeFirstServerAndRollBack(t, cluster);
  await upgradeAllServers(t, cluster);
  t.equal(await cluster.admin('b', 'leave', '2'), 'OK');
  await cluster.progress();

  await Promise.all(NAMES.map((name) => cluster.kill(name)));
  const old = cluster.fleet.start('a', { main: previousRelease('src/cli/main.js') });
  t.not(await old.ended, 0);
  t.match(old.stderr, /written by version [23].* this release has 1/);
  await cluster.start('new', ...NAMES);
  await cluster.load.stop();

  const leftMs = Number(await ask(cluster.fleet.get('c').port, 'PTTL', 'lasting'));
  const earliestMs = HOUR_MS - (Date.now() - setAt) - CLOCK_SLACK_MS;
  t.ok(leftMs >= earliestMs && leftMs < HOUR_MS, `a TTL has ${leftMs} ms left`);
  const { history } = cluster.load;
  t.equal(checkLinearizable(history, models.kv).verdict, 'linearizable', `${history.length} calls`);
});

test('upgrade: release 0.2.0 is upgraded, with a rollback and a move', { skip }, async (t) => {
  const cluster = new Cluster(t, await Fleet.of(t, NAMES, '--groups', '2'), '0.2.0');
  await cluster.start('old', ...NAMES);
  await cluster.stop('a');
  await cluster.startBehind('new', 'a');
  await cluster.lead('a', 1);
  t.equal(await cluster.admin('a', 'leave', '2'), 'OK', 'a new server changes the topology');
  t.equal(await cluster.admin('b', 'join', '2'), 'OK');
  await cluster.stop('a');
  t.equal(cluster.dataVersion('a'), 2);
  await cluster.startBehind('old', 'a');
  await cluster.lead('a', 1);

  await cluster.stop('b');
  const [port = 0] = await freePorts(1);
  (cluster.fleet.peerPorts as Map<string, number>).set('b', port);
  await cluster.start('new', 'b');
  for (const name of ['a', 'c']) {
    await cluster.stop(name);
    await cluster.progress();
    await cluster.start('new', name);
  }
  for (const name of NAMES) await cluster.until(async () => cluster.dataVersion(name) === 3);
  await cluster.progress();
  await cluster.load.stop();
  const { history } = cluster.load;
  t.equal(checkLinearizable(history, models.kv).verdict, 'linearizable', `${history.length} calls`);
});
