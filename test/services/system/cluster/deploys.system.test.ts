/** A single server grows into a cluster, which is deployed, backed up and shrunk again. */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { t as file } from 'tap';
import type { RaftStatus as Status } from '../../../../machines/raft/effects.js';
import { checkDeploy, startSystem } from '../../../../src/services/system/index.js';
import { repeatTest, test } from '../../../repeats.js';
import { freePorts } from '../../../store/bootstrap/fleet.js';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

const shop = (state: string, more = '') => `import { appendFileSync } from 'node:fs';
const charge = fromPromise(async ({ input }) => {
  appendFileSync('charges', input + '\\n');
  await new Promise((resolve) => setTimeout(resolve, 100));
});
const order = createMachine({
  context: { charges: 0 },
  initial: '${state}',
  states: {
    ${state}: { on: { pay: 'paying' } },
    paying: { invoke: { id: 'charge', src: charge, input: ({ self, context }) => keyOf(self) + ' ' + context.charges,
      onDone: { target: '${state}', actions: assign({ charges: ({ context }) => context.charges + 1 }) } } },
  },
});
export default defineSystem({ actors: {}, families: { order: { machine: order, persist: true, ${more} } } });`;

const rename = (from: string, to: string) =>
  `migrate: ({ value, context }) => ({ value: value === '${from}' ? '${to}' : value, context })`;
const MODULES = {
  v1: shop('open'),
  unfit: shop('ready'),
  v2: shop('ready', rename('open', 'ready')),
  broken: shop('ready', rename('open', 'ready')).replace(
    'actors: {}',
    'actors: { till: { machine: createMachine({ context: () => missing }), persist: true } }',
  ),
  back: shop('open', rename('ready', 'open')),
};
const FOREVER = { timeoutMs: Infinity };

/** Keeps a promise running, with default timeouts, until the server closes. */
const startPaying = (server: Server) =>
  server.run(({ system, notes }, name) => {
    const order = system.families.order.get(name);
    notes.errors = [];
    const pay = async () => {
      for (notes.isPaying = true; notes.isPaying;) {
        await order.send({ type: 'pay' }, { timeoutMs: 60_000 });
        await order.waitFor(({ value }: { value: string }) => value !== 'paying');
      }
    };
    notes.paying = pay().catch((error) => notes.errors.push(error.message));
  }, server.name);

const stopPaying = (server: Server) =>
  server.run(async ({ notes }) => {
    notes.isPaying = false;
    await notes.paying;
    return notes.errors;
  });

async function singleServer(folder: string, module: string, dataDir: string) {
  const system = await startSystem({
    module: join(folder, `${module}.mjs`),
    dataDir: join(folder, dataDir),
  });
  return { system, orders: system.families['order'] as (typeof system.families)[string] };
}

async function createOrder(folder: string, dataDir: string, key: string): Promise<void> {
  const { system, orders } = await singleServer(folder, 'v1', dataDir);
  await orders.get(key).send({ type: 'look' }, FOREVER);
  await system.close();
}

test('a directory becomes a cluster, which deploys without a failed call', async (t) => {
  const cluster = await clusterOf(t, MODULES);
  const { folder } = cluster;
  await createOrder(folder, 'b', 'old');
  const [first] = await cluster.startAll('v1');
  const [active, standby, other] = await cluster.roles(first as Server);
  const stateOfOld = (server: Server) =>
    server.run(async ({ system, FOREVER }) => {
      return (await system.families.order.get('old').getSnapshot(FOREVER)).value;
    });
  t.equal(await stateOfOld(standby), 'open');
  await Promise.all([standby, other].map(startPaying));
  const charges = () => readFileSync(join(folder, 'charges'), 'utf8').trim().split('\n');
  await until(() => existsSync(join(folder, 'charges')));

  await active.close();
  const refused = cluster.start(active.name, 'unfit');
  await t.rejects(refused.started(), { code: 'ACTOR_FAILED', message: /state 'open' was removed/ });
  await refused.exit();
  const upgraded = await cluster.start(active.name, 'v2').started();
  t.equal(await stateOfOld(upgraded), 'open', 'one server of three does not take over');
  await startPaying(upgraded);
  t.same(await stopPaying(standby), []);
  await standby.close();
  const second = await cluster.start(standby.name, 'v2').started();
  const { version } = await second.run(({ system }) => system.health().cluster);
  await cluster.roles(other, (it) => it.version === version);
  t.equal(await stateOfOld(other), 'ready', 'the old server reads the migrated state');
  t.same([await stopPaying(upgraded), await stopPaying(other)], [[], []]);
  t.same(charges(), [...new Set(charges())], 'no handover has repeated a promise');

  await other.run(({ system, FOREVER }) => system.backup('backup', FOREVER));
  const backup = join(folder, 'backup');
  t.has(await checkDeploy({ module: join(folder, 'v1.mjs'), backup }), { total: 4, broken: 4 });
  const { system, orders } = await singleServer(folder, 'v2', 'backup');
  t.has(await orders.count(FOREVER), { total: 4, states: { ready: 4 } });
  await system.close();
  await Promise.all([upgraded, second, other].map((it) => it.close()));
  await t.rejects(singleServer(folder, 'v2', 'b'), { code: 'USAGE', message: /data of a cluster/ });
});

repeatTest('a rollback is a deploy, and a lost server is replaced', async (t) => {
  const cluster = await clusterOf(t, MODULES);
  const { folder } = cluster;
  await createOrder(folder, 'source', 'old');
  const { system } = await singleServer(folder, 'v1', 'source');
  await system.backup(join(folder, 'c'), FOREVER);
  await system.close();
  const [a, b, c] = (await cluster.startAll('v2')) as [Server, Server, Server];
  await startPaying(c);
  for (const server of [a, b]) {
    await server.close();
    await cluster.start(server.name, 'back').started();
  }
  const { version: old } = await c.run(({ system }) => system.health().cluster);
  const [active] = await cluster.roles(c, (it) => it.version !== old);
  t.same(await stopPaying(c), []);

  await c.kill();
  rmSync(join(folder, 'c'), { recursive: true });
  const replacement = cluster.start('c', 'back');
  await active.run(({ system }) => system.admin().replace('c', 'c'));
  await replacement.started();
  await until(() =>
    active.run(async ({ system }) => {
      const [{ replicas }] = (await system.admin().status()).groups;
      return replicas.every(({ status }: { status: Status | null }) => {
        const { voters = [], outgoing = [] } = status?.configuration ?? {};
        return voters.length === 3 && outgoing.length === 0 && voters.includes(status?.id ?? '');
      });
    }),
  );
  await active.kill();
  const counts = await replacement.run(({ system, FOREVER }) =>
    system.families.order.count(FOREVER),
  );
  t.has(counts, { total: 2, states: { open: 2 } });
});

repeatTest('a version whose actor cannot boot leaves the old one serving', async (t) => {
  const cluster = await clusterOf(t, MODULES);
  await createOrder(cluster.folder, 'a', 'old');
  const [a, b, c] = (await cluster.startAll('v1')) as [Server, Server, Server];
  const upgraded: Server[] = [];
  for (const server of [a, b]) {
    await server.close();
    upgraded.push(cluster.start(server.name, 'broken'));
    // The second one may already fail during its start.
    await upgraded.at(-1)?.started().catch(Object);
  }
  const hasFailed = (server: Server) =>
    server.run(({ notes }) => notes.warnings.join().includes('missing')).catch(() => true);
  await until(async () => (await Promise.all(upgraded.map(hasFailed))).includes(true));
  const state = await c.run(async ({ system, FOREVER }) => {
    return (await system.families.order.get('old').getSnapshot(FOREVER)).value;
  });
  t.equal(state, 'open');
});

repeatTest('two directories with data are refused, and stay usable', async (t) => {
  const cluster = await clusterOf(t, MODULES);
  const { folder } = cluster;
  await createOrder(folder, 'a', 'first');
  await createOrder(folder, 'b', 'second');
  const servers = ['a', 'b'].map((it) => cluster.start(it, 'v1'));
  const refusal = Promise.race(servers.map((it) => it.started()));
  await t.rejects(refusal, { code: 'USAGE', message: /has data, and .* has other data/ });
  await Promise.all(servers.map((it) => it.kill()));
  await createOrder(folder, 'a', 'third');
  rmSync(join(folder, 'b'), { recursive: true });
  const [, b] = await cluster.startAll('v1');
  const members = await b?.run(({ system, FOREVER }) => system.families.order.list(FOREVER));
  t.match(members, [{ key: 'first' }, { key: 'third' }]);
});

test("a server prints its own warnings without the label of another server's", async (t) => {
  const { folder } = await clusterOf(t, MODULES);
  await createOrder(folder, 'a', 'old');
  const printed = t.capture(console, 'error', () => {});
  const ports = await freePorts(2);
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const start = (peerPort: number, index: number) => {
    const dataDir = join(folder, 'ab'.charAt(index));
    return startSystem({ module: join(folder, 'v1.mjs'), dataDir, join: addresses, peerPort });
  };
  const systems = await Promise.all(ports.map(start));
  await Promise.all(systems.map((it) => it.close()));
  const lines = printed.args().filter(([line]) => String(line).includes('copying'));
  t.same(lines, [[`conclave: copying the initial data from ${addresses[0]}`]]);
});

test('a refused import counts the members of all partitions', async (t) => {
  const { folder } = await clusterOf(t, MODULES);
  const { system, orders } = await singleServer(folder, 'v1', 'a');
  for (let key = 0; key < 30; key++) await orders.get(`${key}`).send({ type: 'look' }, FOREVER);
  await system.close();
  const options = { module: join(folder, 'unfit.mjs'), dataDir: join(folder, 'a') };
  await t.rejects(startSystem({ ...options, join: ['127.0.0.1:1'] }), /cannot load 30 of its/);
});

test('options that do not fit a cluster are refused', async (t) => {
  const { folder } = await clusterOf(t, MODULES);
  const start = (options: object) => {
    return startSystem({ module: join(folder, 'v1.mjs'), dataDir: join(folder, 'a'), ...options });
  };
  const servers = ['127.0.0.1:1'];
  await t.rejects(start({ join: servers, server: 'a' }), /'server' connects separate systems/);
  await t.rejects(start({ join: servers, peers: {} }), /'peers' connects separate systems/);
  await t.rejects(start({ join: servers, dataDir: undefined }), /needs a dataDir/);
  await t.rejects(start({ join: servers, fsync: false }), /fsync must be on/);
  await t.rejects(start({ join: 'a,b' }), /a list of addresses/);
  await t.rejects(start({ replicas: 3 }), /'replicas' needs join/);
});
