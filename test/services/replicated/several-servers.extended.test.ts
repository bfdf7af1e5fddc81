import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import {
  type MeasuredServer,
  type ReplicatedMachine,
  type ReplicatedOptions,
  type StoreReport,
  startReplicated,
  startStore,
} from '../../../src/services/kv/index.js';
import { Authority, NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { freePorts } from '../../store/bootstrap/fleet.js';
import { until } from '../../until.js';

file.setTimeout(0);

const SERVER = new URL('../../fixtures/replicated-server.js', import.meta.url);

/** Writes a state machine that keeps a list. `entry` is the expression that it stores. */
function listModule(folder: string, name: string, entry = 'item'): string {
  const path = join(folder, `${name}.mjs`);
  writeFileSync(join(folder, 'helper.mjs'), '');
  writeFileSync(
    path,
    `import './helper.mjs';
    export default class {
      list = [];
      apply(item) {
        if (item === 'throw') throw new Error('no');
        if (item === 'clear') return void (this.list = []);
        return this.list.push(${entry});
      }
      read(what) { return what === 'length' ? this.list.length : this.list; }
      snapshot() { return this.list; }
      restore(list) { this.list = list; }
    }`,
  );
  return path;
}

/** A process that runs `startReplicated`. */
class Server {
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;
  readonly #calls: ((reply: { value?: unknown; error?: object }) => void)[] = [];
  stderr = '';

  constructor(t: Test, options: ReplicatedOptions) {
    // tap turns Node's warnings off for the processes that a test starts.
    const env = { ...process.env, NODE_OPTIONS: '' };
    this.#child = fork(SERVER, [JSON.stringify(options)], { silent: true, execArgv: [], env });
    this.#exited = once(this.#child, 'close');
    this.#child.stderr?.on('data', (text) => {
      this.stderr += text;
    });
    this.#child.on('message', (reply: { id: number }) => this.#calls[reply.id]?.(reply as object));
    t.teardown(() => this.kill());
  }

  call<T = unknown>(method: string, ...args: unknown[]): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#child.send([this.#calls.length, method, args]);
      this.#calls.push(({ value, error }) => {
        if (error === undefined) resolve(value as T);
        else reject(Object.assign(new Error(), error));
      });
      void this.#exited.then(() => reject(new Error(`the server exited: ${this.stderr}`)));
    });
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
  }
}

const serverOf = (node: string): string => node.split('@')[1] as string;

test('startReplicated with join: three processes', async (t) => {
  const folder = t.testdir();
  const [first, second] = [listModule(folder, 'v1'), listModule(folder, 'v2', "'new ' + item")];
  const ports = await freePorts(4);
  const list = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`);
  const servers = new Map<string, Server>();
  const at = (name: string) => servers.get(name) as Server;
  const start = (name: string, stateMachine = first, more = {}) => {
    const peerPort = ports['abcd'.indexOf(name)] as number;
    const options = { stateMachine, join: list, name, peerPort, dataDir: join(folder, name) };
    servers.set(name, new Server(t, { ...options, ...more }));
    return at(name).call<string[]>('nodes');
  };
  const all = ['a', 'b', 'c'];
  const [nodes = []] = await Promise.all(all.map((name) => start(name)));
  t.same(nodes.map(serverOf).sort(), all, 'each server has one replica');
  for (const [count, name] of all.entries())
    t.equal(await at(name).call('submit', name), count + 1);
  await t.rejects(at('b').call('submit', 'throw'), { code: 'APP' });

  const lost = serverOf(await at('a').call<string>('leader'));
  const [x = '', y = ''] = all.filter((name) => name !== lost);
  let killed: Promise<void> | undefined;
  const writers = [x, y, x, y].map(async (name, writer) => {
    const results: [string, number][] = [];
    for (let count = 0; count < 25; count++) {
      const item = `${writer}-${count}`;
      const submitted = at(name).call<number>('submit', item);
      if (count === 10) killed ??= at(lost).kill();
      results.push([item, await submitted]);
    }
    return results;
  });
  const acknowledged = (await Promise.all(writers)).flat().sort((p, q) => p[1] - q[1]);
  const expected = [...all, ...acknowledged.map(([item]) => item)];
  t.same(
    await at(x).call('read'),
    expected,
    "kill -9 of the leader's process: each is applied once",
  );
  await killed;

  const otherCode = { code: 'USAGE', message: /runs state machine code .* use the same files/ };
  const otherLog = { code: 'USAGE', message: /code has changed.*pass codeVersion/ };
  await t.rejects(start(lost, second), otherLog, 'a member that restarts with other code');
  await t.rejects(start('d', second), otherCode, 'a new server with other code');
  await Promise.all([lost, 'd'].map((name) => at(name).kill()));
  mkdirSync(join(folder, 'copy'));
  const copy = listModule(join(folder, 'copy'), 'v1');
  writeFileSync(join(folder, 'copy', 'helper.mjs'), '// edited');
  await t.rejects(start('d', copy), { code: 'USAGE', message: /imports files with hash/ });
  await at('d').kill();
  const asStore = startStore({ join: list, peerPort: ports[3] ?? 0, dataDir: join(folder, 'kv') });
  await t.rejects(asStore, { code: 'USAGE', message: /replicates 'state machine'.* 'kv'/ });
  const known = await at(x).call<MeasuredServer[]>('admin.servers');
  t.same(
    known.map(({ server }) => server),
    all,
    'neither has become a member',
  );

  writeFileSync(join(folder, 'helper.mjs'), '// edited');
  const refusal = await start(lost).then(String, ({ message }: Error) => message);
  await at(lost).kill();
  const override = { codeVersion: /codeVersion: '(\w+)'/.exec(refusal)?.[1] };
  await start(lost, first, override);
  t.same(await at(lost).call('read'), expected, 'the stored name joins servers that set no name');
  writeFileSync(join(folder, 'helper.mjs'), '');

  await Promise.all(all.map((name) => at(name).kill()));
  // The edited code has run on that server, so the original code counts as an edit there.
  await Promise.all(all.map((name) => start(name, first, name === lost ? override : {})));
  t.same(await at(lost).call('read'), expected, 'kill -9 and restart of all servers');

  const remote = nodes.find((node) => serverOf(node) === 'c') as string;
  await at('a').call('kill', remote);
  const ofRemote = async () => {
    const { groups } = await at('c').call<StoreReport>('admin.status');
    return groups[0]?.replicas.find(({ node }) => node === remote)?.status;
  };
  t.equal(await ofRemote(), null, "kill() reaches another server's replica");
  await at('a').call('restart', remote);
  await at('a').call('snapshot');
  t.ok(((await ofRemote())?.snapshotIndex ?? 0) > 0, 'so do restart() and snapshot()');
  await at('a').call('admin.transfer', 1, remote);
  t.equal(await at('b').call('leader'), remote);
  await t.rejects(at('a').call('admin.join', 2), { code: 'USAGE', message: /use addReplica/ });

  await start('d');
  await at('b').call('admin.replace', 'a', 'd');
  await at('a').call('close');
  const staying = ['b', 'c', 'd'];
  t.same((await at('b').call<string[]>('nodes')).map(serverOf).sort(), staying, 'replace');
  expected.push('last');
  t.equal(await at('d').call('submit', 'last'), expected.length);

  for (const name of staying) await at(name).call('close');
  for (const name of staying)
    t.notMatch((await at(name).call<string[]>('warnings')).join(), /no complete snapshot/);
  await Promise.all([...staying, 'a'].map((name) => at(name).kill()));
  await Promise.all(staying.map((name) => start(name, second)));
  await at('c').call('submit', 'one');
  t.same(await at('d').call('read'), [...expected, 'new one'], 'an upgrade replays nothing');
  for (const name of staying) t.equal(at(name).stderr, '');
});

test('startReplicated with join: other code is refused, and its entries cause a warning', async (t) => {
  const folder = t.testdir();
  const [peerPort = 0] = await freePorts(1);
  const common = {
    join: [`127.0.0.1:${peerPort}`],
    peerPort,
    replicas: 1,
    dataDir: join(folder, 'a'),
  };
  const before = new Server(t, { ...common, stateMachine: listModule(folder, 'v1') });
  await before.call('submit', 'x');
  await before.kill();
  const edited = { ...common, stateMachine: listModule(folder, 'v2', '1') };
  await t.rejects(startReplicated(edited), { code: 'USAGE', message: /pass codeVersion/ });
  // Without a record, as for the entries that peers send, only the tags reveal the other code.
  rmSync(join(common.dataDir, 'state-machine.json'));
  const after = new Server(t, edited);
  t.same(await after.call('read'), [1]);
  await until(async () => /with other code than the server/.test(after.stderr));
});

test('startReplicated with join: the tags supply a codeVersion that the record lacks', async (t) => {
  const folder = t.testdir();
  const [peerPort = 0] = await freePorts(1);
  const dataDir = join(folder, 'a');
  const common = { join: [`127.0.0.1:${peerPort}`], peerPort, replicas: 1, dataDir };
  const stateMachine = listModule(folder, 'list');
  const before = new Server(t, { ...common, stateMachine, codeVersion: 'v1' });
  await before.call('submit', 'x');
  await before.kill();
  const record = { version: 1, sha256: 'f'.repeat(64), isSnapshotted: false };
  writeFileSync(join(dataDir, 'state-machine.json'), JSON.stringify(record));
  const start = (codeVersion: string) => startReplicated({ ...common, stateMachine, codeVersion });
  await t.rejects(start('v2'), { code: 'USAGE', message: /code has changed/ });
  await using same = await start('v1');
  t.same(await same.read(), ['x']);
});

test('startReplicated with join: close() snapshots without the controller', async (t) => {
  const folder = t.testdir();
  const ports = await freePorts(2);
  const start = (stateMachine: string) =>
    ['a', 'b'].map((name, at) => {
      const member = { name, peerPort: ports[at] as number, dataDir: join(folder, name) };
      const addresses = ports.map((port) => `127.0.0.1:${port}`);
      return new Server(t, { ...member, join: addresses, replicas: 1, stateMachine });
    }) as [Server, Server];
  const before = start(listModule(folder, 'v1'));
  await before[1].call('submit', 'x');
  for (const server of before) await server.call('close');
  t.same(await start(listModule(folder, 'v2', '1'))[0].call('read'), ['x']);
});

test('startReplicated with join: unsuitable options and directories are refused', async (t) => {
  const folder = t.testdir();
  const [peerPort = 0] = await freePorts(1);
  const alone = {
    stateMachine: listModule(folder, 'list'),
    dataDir: join(folder, 'a'),
    replicas: 1,
  };
  const member = { ...alone, join: [`127.0.0.1:${peerPort}`], peerPort };
  const refused: readonly [object, RegExp][] = [
    [{ ...member, dataDir: undefined }, /dataDir is not set/],
    [{ ...member, fsync: false }, /fsync must be on/],
    [{ ...member, replicas: ['x'] }, /must be a number/],
    [{ ...member, replicas: 0 }, /1 to 31 replicas/],
    [{ ...member, shards: 4 }, /has no option 'shards'/],
    [{ ...member, maxMemory: -1 }, /maxMemory must be/],
    [{ ...member, codeVersion: '' }, /codeVersion must be/],
    [{ ...alone, peerPort }, /need --join/],
    [{ ...alone, codeVersion: 'v 1' }, /codeVersion must be/],
  ];
  for (const [options, message] of refused) {
    await t.rejects(startReplicated(options as ReplicatedOptions), { code: 'USAGE', message });
  }
  t.same(readdirSync(folder), ['helper.mjs', 'list.mjs'], 'nothing was written');

  const before = await startReplicated(alone);
  t.throws(() => before.admin(), { code: 'USAGE' });
  await before.submit('kept');
  await before.close();
  await t.rejects(startReplicated(member), { code: 'USAGE', message: /open it without join/ });
  await using after = await startReplicated(alone);
  t.same(await after.read(), ['kept']);
});

test('startReplicated with join: operations are refused at the memory and disk limits', async (t) => {
  const folder = t.testdir();
  const [peerPort = 0] = await freePorts(1);
  let freeBytes = 2;
  const machine = await startReplicated({
    stateMachine: listModule(folder, 'list'),
    dataDir: join(folder, 'a'),
    join: [`127.0.0.1:${peerPort}`],
    peerPort,
    replicas: 1,
    maxMemory: 1_000_000,
    diskSpace: async () => ({ freeBytes, reserveBytes: 1 }),
  });
  t.teardown(() => machine.close());
  const outcomeIs = (wanted: string) => async () => {
    return (
      wanted ===
      (await machine.submit('x').then(
        () => 'ok',
        ({ code }) => code,
      ))
    );
  };
  await machine.submit('x'.repeat(1_500_000));
  await until(outcomeIs('MEMORY_FULL'));
  const advice = { message: /[;:] (free disk space, or )?remove data with submit\(.*force: true/ };
  await t.rejects(machine.submit('x'), advice);
  await t.rejects(machine.admin().addReplica(1), advice);
  t.ok(await machine.read('length'), 'reads continue');
  await machine.submit('clear', { force: true });
  await until(outcomeIs('ok'));
  freeBytes = 0;
  await until(outcomeIs('DISK_FULL'));
  await t.rejects(machine.submit('x'), advice);
});

const withOpenssl = { skip: NO_OPENSSL };

test('startReplicated with join: certificates and large results', withOpenssl, async (t) => {
  const folder = t.testdir();
  const stateMachine = join(folder, 'blobs.mjs');
  writeFileSync(
    stateMachine,
    `export default class {
      count = 0;
      apply(size) { return [++this.count, new Uint8Array(size)]; }
      read(size) { return [this.count, new Uint8Array(size)]; }
      snapshot() { return this.count; }
      restore(count) { this.count = count; }
    }`,
  );
  const authority = new Authority(join(folder, 'ca'));
  const ports = await freePorts(2);
  const common = { stateMachine, join: ports.map((port) => `127.0.0.1:${port}`), replicas: 2 };
  const starting = ports.map((peerPort, at) => {
    const certs = authority.issue(join(folder, `certs-${at}`), { days: 90 });
    const name = `s${at}`;
    return startReplicated({ ...common, name, peerPort, certs, dataDir: join(folder, name) });
  });
  const servers = await Promise.all(starting);
  t.teardown(() => Promise.all(servers.map((server) => server.close())));
  const leader = await servers[0]?.leader();
  const remote = servers[leader?.endsWith('@s0') ? 1 : 0] as ReplicatedMachine;

  // The results of each batch together are larger than a message between servers may be.
  type Blob = [count: number, bytes: Uint8Array];
  const sizes = Array.from({ length: 70 }, (_, at) => 2 ** 20 + at);
  const read = await Promise.all(sizes.map((size) => remote.read<Blob>(size)));
  const applied = await Promise.all(sizes.map((size) => remote.submit<Blob>(size)));
  for (const results of [read, applied]) {
    t.same(
      results.map(([, { length }]) => length),
      sizes,
    );
  }
  t.equal(new Set(applied.map(([count]) => count)).size, sizes.length);

  const tooLarge = 2 ** 25;
  await t.rejects(remote.read(tooLarge), { code: 'APP', message: /^read\(\) returned \d+ bytes/ });
  await t.rejects(remote.submit(tooLarge), { code: 'APP', message: /^the operation was applied/ });
  t.equal((await remote.read<Blob>(0))[0], sizes.length + 1, 'each operation was applied once');
  await t.resolves(remote.snapshot(), "commands reach the other server's replica");
});
