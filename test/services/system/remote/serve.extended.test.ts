/** `conclave serve --system` as processes, with remote callers and the operator's commands. */
import { dirname, join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { connectSystem } from '../../../../src/services/system/index.js';
import { freePorts, ServerProcess } from '../../../store/bootstrap/fleet.js';
import { conclave } from '../../../tools/cli/child.js';
import { conclaveHere } from '../../../tools/cli/in-process.js';
import { until } from '../../../until.js';
import { FOREVER, starterOf } from '../module-project.js';
import { type Any, callerOf, SHOP, startAdding } from './shop.js';

file.setTimeout(0);

function serverOf(t: Test) {
  const module = starterOf(t, { shop: SHOP }).pathOf('shop');
  const pathOf = (name: string) => join(dirname(module), name);
  const serve = (name: string, ...words: string[]): ServerProcess => {
    const server = new ServerProcess([
      '--system',
      module,
      '--data',
      pathOf(name),
      '--port',
      '0',
      ...words,
    ]);
    t.teardown(() => server.end('SIGKILL'));
    return server;
  };
  return { module, pathOf, serve };
}

test('a single server applies each call once across SIGKILL, and takes 1,000 callers', async (t) => {
  const { pathOf, serve } = serverOf(t);
  const [port] = await freePorts(1);
  const words = ['--peer-port', `${port}`, '--health-port', '0', '--log-format', 'json'];
  let server = serve('data', ...words);
  await server.ready();
  const servers = [`127.0.0.1:${port}`];
  const callers = [await callerOf(t, { servers }), await callerOf(t, { dataDir: pathOf('data') })];
  const orders = callers.map((it, at) => it.families.order.get(`${at}`));
  const loads = orders.map(startAdding);
  for (let kills = 0; kills < 3; kills++) {
    await Promise.all(loads.map((it) => it.progress()));
    await server.end('SIGKILL');
    server = serve('data', ...words);
  }
  await Promise.all(loads.map((it) => it.progress()));
  for (const [at, load] of loads.entries()) {
    const items = await load.stop();
    t.same((await orders[at].getSnapshot()).context.items, items);
  }

  const connect = () => connectSystem({ servers, connectTimeoutMs: 240_000 });
  const crowd: Any[] = await Promise.all(Array.from({ length: 1_000 }, connect));
  const adding = crowd.map((it, item) => it.actors.till.send({ type: 'add', item }, FOREVER));
  await server.end('SIGKILL');
  server = serve('data', ...words);
  await Promise.all(adding);
  const { items } = (await callers[0].actors.till.getSnapshot(FOREVER)).context;
  t.same(
    items.toSorted((a: number, b: number) => a - b),
    [...crowd.keys()],
  );
  await Promise.all(crowd.map((it) => it.close()));

  await server.ready();
  const health = /health=(\S+)/.exec(server.stdout)?.[1];
  t.equal((await fetch(`http://${health}/readyz`)).status, 200);
  t.match(await conclave(['admin', '--port', `${server.port}`, 'status']), {
    stdout: /till +actor/,
  });
  t.equal(await server.end('SIGTERM'), 0);
  const events = server.stderr
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line).event);
  t.same(events, ['starting', 'started', 'stopping', 'stopped']);
});

test('a cluster keeps its callers while servers fail and are replaced, and recovers', async (t) => {
  const { pathOf, serve } = serverOf(t);
  const ports = await freePorts(4);
  const addressOf = (name: string) => `127.0.0.1:${ports['abcd'.indexOf(name)]}`;
  const running = new Map<string, ServerProcess>();
  const start = (name: string, list = 'abc'): Promise<number> => {
    const peers = ['--join', [...list].map(addressOf).join(), '--advertise', addressOf(name)];
    const port = addressOf(name).split(':')[1] as string;
    const server = serve(name, ...peers, '--name', name, '--peer-port', port);
    running.set(name, server);
    return server.ready();
  };
  await Promise.all([...'abc'].map((it) => start(it)));
  const caller = await callerOf(t, { servers: [addressOf('a')] });
  const active: string = caller.health().cluster.active.server;
  const [standby = '', other = ''] = [...'abc'].filter((it) => it !== active);
  const callers = [caller, await callerOf(t, { dataDir: pathOf(standby) })];
  const orders = callers.map((it, at) => it.families.order.get(`${at}`));
  const loads = orders.map(startAdding);
  const progress = () => Promise.all(loads.map((it) => it.progress()));
  await progress();
  await running.get(active)?.end('SIGKILL');
  await progress();

  const admin = (...words: string[]) => conclave(['admin', '--data', pathOf(standby), ...words]);
  await start('d');
  t.match(await admin('replace', active, 'd'), { code: 0 });
  t.equal(await running.get(other)?.end('SIGTERM'), 0);
  await progress();
  const expected = await Promise.all(loads.map((it) => it.stop()));
  const itemsOf = async (order: Any) => (await order.getSnapshot(FOREVER)).context.items;
  t.same(await Promise.all(orders.map(itemsOf)), expected);
  await until(async () => /runs the actors, with version/.test((await admin('status')).stdout));
  t.match(await admin('backup', pathOf('backup')), { code: 0 });
  t.match(await conclaveHere(['restore', '--verify', pathOf('backup')]), { code: 0 });

  await Promise.all(callers.map((it) => it.close()));
  await Promise.all([...running.values()].map((it) => it.end('SIGKILL')));
  t.match(await conclaveHere(['recover', '--data', pathOf(standby), '--yes']), { code: 0 });
  await start(standby, standby);
  const recovered = await callerOf(t, { dataDir: pathOf(standby) });
  t.same(await itemsOf(recovered.families.order.get('0')), expected[0]);
});

test('serve --system refuses the flags that it cannot obey', async (t) => {
  const { module } = serverOf(t);
  const refusal = async (...words: string[]) =>
    (await conclaveHere(['serve', '--system', ...words])).stderr;
  t.match(await refusal(module, '--groups', '2'), /--groups has no effect with --system/);
  t.match(await refusal(module, '--replicas', '3'), /--replicas needs --join/);
  t.match(await refusal(module, '--store'), /--store and --system cannot be combined/);
  t.match(await refusal(`${module}.ts`), /there is no file/);
});
