/** Admin commands that are repeated, contradicted or orphaned while servers fail. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import type { ServerReport } from '../../../src/store/topology/server-report.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, Fleet } from './fleet.js';

file.setTimeout(0);

const KEYS = Array.from({ length: 64 }, (_, at) => `key${at}`);

class Cluster {
  readonly fleet: Fleet;
  readonly list: string;

  constructor(fleet: Fleet) {
    this.fleet = fleet;
    this.list = fleet.list.split(',').slice(0, 3).join();
  }

  start(name: string) {
    return this.fleet.start(name, { list: this.list });
  }

  admin(name: string, words: string) {
    return ask(this.fleet.get(name).port, 'CONCLAVE.ADMIN', ...words.split(' '));
  }

  async json(name: string, words: string) {
    return JSON.parse(`${await this.admin(name, words)}`);
  }

  /** Sends a command and does not wait for its answer. */
  fire(name: string, words: string): Promise<unknown> {
    const wire = new WireClient(this.fleet.get(name).port);
    const answer = wire.ask('CONCLAVE.ADMIN', ...words.split(' '));
    return answer.catch((error: unknown) => error).finally(() => wire.close());
  }

  async untilGroups(name: string, gids: string): Promise<void> {
    await until(async () => {
      const { groups, isComplete } = await this.json(name, 'query');
      return isComplete && `${groups.map(({ group }: { group: number }) => group)}` === gids;
    });
  }

  async untilConnected(name: string, servers: string): Promise<void> {
    await until(async () => {
      const reports: ServerReport[] = await this.json(name, 'servers');
      const connected = reports.filter((it) => it.isConnected).map((it) => it.server);
      return `${connected.sort()}` === servers;
    });
  }

  async checkKeys(t: Test, name: string): Promise<void> {
    t.same(await ask(this.fleet.get(name).port, 'MGET', ...KEYS), KEYS, `all keys, at ${name}`);
  }
}

async function joinTwice(t: Test, cluster: Cluster): Promise<void> {
  const { fleet } = cluster;
  await fleet.get('c').end('SIGKILL');
  const answers = await Promise.all([cluster.admin('a', 'join 2'), cluster.admin('b', 'join 2')]);
  t.same([...answers, await cluster.admin('b', 'join 2')], ['OK', 'OK', 'OK']);
  t.match(await cluster.admin('b', 'join 2:5'), { message: /^GROUP_EXISTS/ });
  await cluster.checkKeys(t, 'b');
  await cluster.start('c').ready();
  await fleet.get('a').end('SIGKILL');
  await cluster.checkKeys(t, 'c');
  await cluster.start('a').ready();
}

async function leaveAndRejoin(t: Test, cluster: Cluster): Promise<void> {
  const { child } = cluster.fleet.get('a');
  await cluster.untilConnected('a', 'a,b,c');
  await cluster.untilConnected('b', 'a,b,c');
  const leaving = cluster.fire('a', 'leave 2');
  while ((await cluster.json('b', 'query')).groups.length > 1);
  child.kill('SIGSTOP');
  await cluster.untilGroups('b', '1');
  await cluster.untilConnected('b', 'b,c');
  t.equal(
    await cluster.admin('b', 'leave 2'),
    'OK',
    'it finished without the server that was asked',
  );
  t.equal(await cluster.admin('b', 'join 2'), 'OK');
  child.kill('SIGCONT');
  await leaving;
  const folder = (name: string) => readdirSync(join(cluster.fleet.dataOf('a'), name));
  await until(async () => folder('actors').filter((it) => /^g2n[4-6]/.test(it)).length === 1);
  await until(async () => !folder('actors').some((it) => /^g2n[1-3]/.test(it)));
  t.match(folder('retired'), [/^g2n[1-3]/], 'the old generation is moved aside, not deleted');
  await cluster.untilGroups('a', '1,2');
  await cluster.checkKeys(t, 'a');
}

async function cancelDrain(t: Test, cluster: Cluster): Promise<void> {
  const ofC = async (): Promise<ServerReport> =>
    (await cluster.json('a', 'servers')).find(({ server }: ServerReport) => server === 'c');
  await cluster.start('d').ready();
  await cluster.untilConnected('a', 'a,b,c,d');
  t.equal(await cluster.admin('a', 'drain c'), 'OK');
  t.same((await ofC()).replicas, []);
  t.match(await cluster.admin('a', 'replace d c'), { message: /admin undrain c/ });
  t.equal(await cluster.admin('b', 'undrain c'), 'OK');
  await until(async () => (await ofC()).replicas.length > 0);
  await cluster.checkKeys(t, 'c');
}

async function removeServer(t: Test, cluster: Cluster): Promise<void> {
  const { fleet } = cluster;
  const d = fleet.get('d');
  void cluster.fire('b', 'replace d c');
  await until(async () => {
    const reports: ServerReport[] = await cluster.json('a', 'servers');
    return reports.find(({ server }) => server === 'd')?.isLeaving !== false;
  });
  await fleet.get('b').end('SIGKILL');
  cluster.start('b');
  t.equal(await d.ended, 0, 'the replacement finishes although its server died');
  t.match(d.stderr, "server 'd' was removed from its cluster");
  t.equal(await cluster.admin('a', 'remove d'), 'OK');
  t.match(await cluster.admin('a', 'remove e'), { message: /there is no server 'e'/ });
  const again = cluster.start('d');
  t.equal(await again.ended, 2);
  t.match(again.stderr, 'start it with an empty data directory');
  await fleet.get('b').ready();
  await cluster.checkKeys(t, 'b');
}

async function sayWhatIsMissing(t: Test, cluster: Cluster): Promise<void> {
  const { fleet } = cluster;
  await cluster.untilConnected('a', 'a,b,c');
  t.equal(await cluster.admin('a', 'join 3:1'), 'OK');
  const { groups } = await cluster.json('a', 'query');
  const [node = ''] = groups.at(-1).replicas;
  const down = node.slice(-1);
  const others = ['a', 'b', 'c'].filter((name) => name !== down);
  await fleet.killAll();
  for (const server of others.map((name) => cluster.start(name))) {
    await server.until(() =>
      /waiting for group 3 \(no answer from g3n\d+@.\);/.test(server.stderr),
    );
  }
  await Promise.all([cluster.start(down).ready(), ...others.map((it) => fleet.get(it).ready())]);
  await cluster.checkKeys(t, down);
}

test('admin commands under faults', async (t) => {
  const cluster = new Cluster(await Fleet.of(t, ['a', 'b', 'c', 'd']));
  const [port = 0] = await Promise.all(['a', 'b', 'c'].map((name) => cluster.start(name).ready()));
  for (const key of KEYS) await ask(port, 'SET', key, key);
  const steps = {
    'join works while a server is down, and may be repeated anywhere': joinTwice,
    'a server that is frozen during a leave does not delete the next generation': leaveAndRejoin,
    'a drain can be cancelled': cancelDrain,
    'a removed server exits, and does not start again': removeServer,
    'a store that cannot become ready names the group that it waits for': sayWhatIsMissing,
  };
  for (const [claim, step] of Object.entries(steps)) await t.test(claim, (t) => step(t, cluster));
});
