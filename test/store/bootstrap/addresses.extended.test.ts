/** Servers return with their data directories at other addresses. */

import { cpSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { createMachine } from 'xstate';
import {
  type RedisServerOptions,
  startDurable,
  startReplicated,
  startServer,
  startStore,
} from '../../../src/entry/lazy.js';
import { RedisServer } from '../../../src/services/redis/server/serve-redis.js';
import type { MeasuredServer } from '../../../src/store/topology/server-report.js';
import { readStoreLayout } from '../../../src/store/topology/sharded-layout.js';
import { commandsUnder, runCommand } from '../../docs/procedures.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, askOn, freePorts, ServerProcess } from './fleet.js';

file.setTimeout(0);

const local = (port: number): string => `127.0.0.1:${port}`;
const portOf = (place: string): number => Number(place.split(':')[1]);
const newPlaces = async (count: number) => (await freePorts(count)).map(local);

/** The servers in this process, by the names of their data directories. */
class Servers {
  readonly folder: string;
  readonly running = new Map<string, RedisServer>();

  constructor(t: Test) {
    this.folder = t.testdir();
    t.teardown(() => this.stop(...this.running.keys()));
  }

  async start(disk: string, place: string, list: readonly string[], more: RedisServerOptions = {}) {
    const where = { dataDir: join(this.folder, disk), join: list, peerPort: portOf(place) };
    const server = await startServer({ ...where, port: 0, groups: 1, ...more });
    this.running.set(disk, server);
    return server;
  }

  async stop(...disks: string[]): Promise<void> {
    await Promise.all(disks.map((disk) => this.running.get(disk)?.close()));
    for (const disk of disks) this.running.delete(disk);
  }

  /** Resolves when each running server is connected to exactly these addresses and stores them. */
  async settled(places: readonly string[]): Promise<void> {
    const isExpected = (servers: readonly { place: string }[] = []): boolean =>
      `${servers.map(({ place }) => place).sort()}` === `${places.toSorted()}`;
    for (const [disk, server] of this.running) {
      const { peers } = RedisServer.storeOf(server).topology;
      await until(async () => {
        const connected = peers?.report().filter((it) => it.isConnected);
        return (
          isExpected(connected) && isExpected(readStoreLayout(join(this.folder, disk))?.servers)
        );
      });
    }
  }
}

test('without certificates: one moves, two swap, all move, and a copy is refused', async (t) => {
  const servers = new Servers(t);
  const [a = '', b = '', c = '', moved = '', ofCopy = ''] = await newPlaces(5);
  const first = [a, b, c];
  const startAll = (places: Record<string, string>, list: readonly string[]) =>
    Promise.all(Object.entries(places).map(([disk, place]) => servers.start(disk, place, list)));
  const append = (disk: string) => ask(servers.running.get(disk)?.port ?? 0, 'APPEND', 'k', disk);
  await startAll({ a, b, c }, first);
  await append('a');

  await servers.stop('c');
  await servers.start('c', moved, first);
  await servers.settled([a, b, moved]);
  t.equal(await append('c'), 2, 'only --peer-port has changed');

  await servers.stop('a', 'b');
  await startAll({ a: b, b: a }, first);
  await servers.settled([a, b, moved]);
  const report: MeasuredServer[] = JSON.parse(
    `${await ask(servers.running.get('c')?.port ?? 0, 'CONCLAVE.ADMIN', 'servers')}`,
  );
  const placeOf = (name: string) => report.find(({ server }) => server === name)?.place;
  t.same(
    first.map((it) => placeOf(it.replace(':', '-'))),
    [b, a, moved],
    'default names stay',
  );

  const filter = (path: string) => !/^lock|\.tmp$/.test(basename(path));
  cpSync(join(servers.folder, 'c'), join(servers.folder, 'copy'), { recursive: true, filter });
  const refused = new AbortController();
  const copy = servers.start('copy', ofCopy, [a, b, ofCopy], {
    signal: refused.signal,
    onEvent: (it) => it.type === 'log' && /outdated copy/.test(it.message) && refused.abort(),
  });
  await t.rejects(copy, 'the copy does not serve');
  await servers.settled([a, b, moved]);

  const other = await newPlaces(1);
  await servers.start('other', other[0] ?? '', other, { replicas: 1 });
  await servers.stop('a', 'b', 'c');
  await t.rejects(servers.start('a', a, other), { code: 'USAGE', message: /belongs to cluster/ });
  await servers.stop('other');

  const [x = '', y = '', z = ''] = await newPlaces(3);
  await startAll({ a: x, b: y, c: z }, [x, y, z]);
  await servers.settled([x, y, z]);
  t.equal(await append('b'), 3);
});

test('operations guide: a server with a certificate moves to another host', async (t) => {
  const servers = new Servers(t);
  const { folder } = servers;
  const hosts = { a: '127.0.0.2', b: '127.0.0.3', c: '127.0.0.4', x: '127.0.0.5' };
  const ports = await freePorts(4);
  const [a = '', b = '', c = '', x = ''] = Object.values(hosts).map(
    (it, at) => `${it}:${ports[at]}`,
  );
  const create = [hosts.a, hosts.b, hosts.c].map((host) => `conclave cert server ${host}`);
  await runCommand(['conclave cert ca', ...create].join(' && '), folder);
  const start = (name: 'a' | 'b' | 'c', place: string, cluster = true) => {
    const certs = join(folder, 'certs', hosts[name]);
    return servers.start(name, place, [a, b, c], { name, certs, cluster });
  };
  await Promise.all([start('a', a), start('b', b), start('c', c)]);
  await servers.stop('a');

  const [certify = '', serve = '', show = ''] = commandsUnder('Changing addresses').map((line) => {
    return line
      .replace('x.example,b.example,c.example', `${[x, b, c]}`)
      .replace('x.example', hosts.x);
  });
  await runCommand(certify, folder);
  writeFileSync(join(folder, 'secret.txt'), 'secret');
  const [port = 0] = await freePorts(1);
  const own = `--data a --peer-port ${portOf(x)} --port ${port} --no-http --cluster`;
  const words = `${serve.replace(/conclave serve |&/g, '')}${own} --host 0.0.0.0 --password-file secret.txt`;
  const moved = new ServerProcess(words.split(' '), '', ['env', '-C', folder]);
  t.teardown(() => moved.end('SIGKILL'));
  await moved.ready();
  await servers.settled([x, b, c]);
  t.match(await runCommand(`${show} --port ${port}`, folder), new RegExp(`a +${x} +up`));

  await servers.stop('b');
  const restarted = await start('b', b, false);
  await servers.settled([x, b, c]);
  const questions = [
    [servers.running.get('c')?.port ?? 0, ['CLUSTER', 'NODES']],
    [restarted.port, ['SENTINEL', 'SENTINELS', 'conclave']],
  ] as const;
  for (const [asked, words] of questions) {
    const answer = async () => `${await askOn(new WireClient(asked), words)}`;
    await until(async () => (await answer()).includes(hosts.x));
    t.notMatch(await answer(), hosts.a, `${words[0]} has only the new address`);
  }
});

test('stores, state machines and durable statecharts move too', async (t) => {
  const folder = t.testdir({
    'sum.mjs': `export default class {
      sum = 0;
      apply(n) { return (this.sum += n); }
      snapshot() { return this.sum; }
      restore(sum) { this.sum = sum; }
    }`,
  });
  type Where = { join: string[]; peerPort: number; dataDir: string; replicas: number };
  // Each adds one item, and returns the number of items.
  const kinds = {
    store: async (where: Where) => {
      const store = await startStore(where);
      const clerk = store.clerk();
      const add = () => clerk.append('k', '.').then(async () => (await clerk.get('k'))?.length);
      return { add, close: () => store.close() };
    },
    replicated: async (where: Where) => {
      const sum = await startReplicated({ ...where, stateMachine: join(folder, 'sum.mjs') });
      return { add: () => sum.submit(1), close: () => sum.close() };
    },
    durable: async (where: Where) => {
      const durable = await startDurable({ ...where, machines: { m: createMachine({}) } });
      const create = () => durable.create('m', `${where.peerPort}`);
      const add = () => create().then(async () => (await durable.count('m')).total);
      return { add, close: () => durable.close() };
    },
  };
  const moves = Object.entries(kinds).map(async ([kind, start]) => {
    for (const count of [1, 2]) {
      const ports = await freePorts(2);
      const both = await Promise.all(
        ports.map((peerPort, at) => {
          const dataDir = join(folder, `${kind}-${at}`);
          return start({ join: ports.map(local), peerPort, dataDir, replicas: 2 });
        }),
      );
      t.teardown(() => Promise.all(both.map((it) => it.close())));
      t.equal(await both[0]?.add(), count, kind);
      await Promise.all(both.map((it) => it.close()));
    }
  });
  await Promise.all(moves);
});
