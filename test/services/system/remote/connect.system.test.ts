/** `connectSystem` with a single server, whose system runs in the test's process. */
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { actorPath } from '../../../../src/runtime/storage/directory/actor-path.js';
import { connectStore } from '../../../../src/services/kv/start-store.js';
import { connectSystem } from '../../../../src/services/system/index.js';
import { ROW, rowsOf } from '../../../../src/services/system/storage/link-rows.js';
import { liveRowsIn } from '../../../../src/services/system/storage/stored-records.js';
import { repeatTest, test } from '../../../repeats.js';
import { freePorts } from '../../../store/bootstrap/fleet.js';
import { makeCertificates } from '../../../store/remote/processes.js';
import { conclaveHere } from '../../../tools/cli/in-process.js';
import { until } from '../../../until.js';
import { FOREVER, starterOf } from '../module-project.js';
import { type Any, callerOf, SHOP, startAdding } from './shop.js';

const NEXT = SHOP.replace('packing: {}', "packing: { tags: 'busy' }, boxed: {}").replace(
  'actors: {',
  'actors: { bell: { machine: till, persist: true },',
);

function shopOf(t: Parameters<typeof starterOf>[0]) {
  const start = starterOf(t, { shop: SHOP, next: NEXT });
  const folder = dirname(start.pathOf('shop'));
  return { start, folder, dataDir: join(folder, 'data') };
}

test('a remote caller gets the results and errors of a local one', async (t) => {
  const { start, dataDir } = shopOf(t);
  const local = await start('shop');
  const remote = await callerOf(t, { dataDir });
  const outcomes = async ({ actors, families }: Any, key: string) => {
    const order = families.order.get(key);
    const calls = [
      () => order.getSnapshot(),
      () => order.send({ type: 'pay' }, { create: false }),
      () => order.create(),
      () => order.send({ type: 'add', item: new Date(5) }, { idempotencyKey: 'k' }),
      () => order.send({ type: 'add', item: new Date(5) }, { idempotencyKey: 'k' }),
      () => order.ask({ type: 'size' }).then(({ size }: Any) => size),
      () => order.ask({ type: 'refer' }).then(({ type }: Any) => type),
      () => order.send({ type: 'ship' }, { strict: true }),
      () => order.getSnapshot().then((it: Any) => [it.context, it.hasTag('editable')]),
      () => order.send({ type: 'pay' }),
      () => order.waitFor((it: Any) => it.matches('paid')).then(({ value }: Any) => value),
      () => families.order.list({ state: 'paid' }).then((it: Any) => it.length),
      () => order.getSnapshot().then((it: Any) => it.children.courier.getSnapshot().hasTag('idle')),
      () => order.inspect().then(({ children: [it] }: Any) => [it.path, it.snapshot.value]),
      () => families.order.list({ state: 'unknown' }),
      () => families.order.count(),
      () => order.send({ type: 'ship' }),
      () => order.send({ type: 'pay' }),
      () => order.inspect().then(({ status }: Any) => status),
      () => families.order.remove(key),
      () => actors.till.send({ type: 'throw' }),
      () => actors.cache.send({ type: 'add' }),
      () => actors.cache.send({ type: 'add' }, { idempotencyKey: 'k' }),
    ];
    const results: unknown[] = [];
    const describe = ({ code, reason, message }: Any) => [code, reason, message];
    for (const call of calls) results.push(await call().catch(describe));
    return results;
  };
  const [expected, found] = [await outcomes(local, '1'), await outcomes(remote, '2')];
  t.equal(JSON.stringify(found).replaceAll('order#2', 'order#1'), JSON.stringify(expected));

  await remote.families.order.get('3').send({ type: 'jam' });
  await until(() => remote.health().actors.till.deadLetters === 1);
  const [letter] = await remote.deadLetters.list();
  await remote.deadLetters.discard(letter.id);
  t.same(await local.deadLetters.list(), []);

  const snapshot = await remote.families.order.get('3').getSnapshot();
  t.same(JSON.parse(JSON.stringify(snapshot)).tags, ['editable']);
  t.same(structuredClone(snapshot).context, { items: [] });
  t.throws(() => snapshot.can({ type: 'pay' }), { code: 'USAGE' });
  await remote.close();
  await t.rejects(remote.actors.till.send({ type: 'add' }), { code: 'CLOSED' });
});

test('callers stay apart in a program that has replaced Math.random', async (t) => {
  const { start, dataDir } = shopOf(t);
  await start('shop');
  t.capture(Math, 'random', () => 0.5);
  const visit = async (key: string): Promise<unknown> => {
    const order = (await callerOf(t, { dataDir })).families.order.get(key);
    await order.send({ type: 'add', item: key });
    return (await order.getSnapshot()).context.items;
  };
  t.same(await Promise.all(['a', 'b'].map(visit)), [['a'], ['b']]);
});

repeatTest('calls and subscriptions continue across restarts and a deploy', async (t) => {
  const { start, dataDir } = shopOf(t);
  const first = await start('shop');
  const remote = await callerOf(t, { dataDir });
  const orders = remote.families.order;
  const order = orders.get('1');
  let seen: unknown[] = [];
  order.subscribe({ next: ({ context }: Any) => (seen = context.items), complete: () => {} });
  const adding = startAdding(order);
  await adding.progress();
  await first.restart('order');
  await adding.progress();
  await first.close();
  await until(() => !remote.health().isRunning);
  await start('next');
  await adding.progress();
  const items = await adding.stop();
  t.same((await order.getSnapshot()).context.items, items);
  t.same(seen, items);
  await order.send({ type: 'pay' });
  t.ok((await order.getSnapshot()).hasTag('busy'));
  t.same(await orders.list({ state: 'paid.boxed' }), []);
  await remote.actors.bell.send({ type: 'add' });
});

repeatTest('callers that have closed leave no id, numbers or replies', async (t) => {
  const { start, dataDir } = shopOf(t);
  await start('shop');
  const visit = async (item: number): Promise<void> => {
    await using caller: Any = await connectSystem({ dataDir });
    await caller.actors.till.send({ type: 'add', item }, FOREVER);
  };
  await Promise.all(Array.from({ length: 30 }, (_, at) => visit(at)));
  await until(() => readFileSync(join(dataDir, 'callers.json'), 'utf8') === '[]');
  await until(() => {
    const rows = rowsOf(ROW.calls, liveRowsIn(actorPath(dataDir, 'till'), 'till'));
    return rows.length === 1 && (rows[0]?.value.length ?? 0) < 16;
  });
  t.pass('one empty row is left');
});

repeatTest('peerPort takes only applications, and listen takes no callers', async (t) => {
  const { start, folder } = shopOf(t);
  const { server, app } = await makeCertificates(join(folder, 'ca'));
  const foreign = await makeCertificates(join(folder, 'other'));
  const [peerPort, listen] = await freePorts(2);
  await start('shop', {
    peerPort: peerPort as number,
    certs: server,
    server: 'a',
    listen: `:${listen}`,
  });
  const servers = [`127.0.0.1:${peerPort}`];
  const caller = await callerOf(t, { servers, certs: app });
  t.has(await caller.families.order.get('1').ask({ type: 'refer' }), { type: 'hello' });
  await t.rejects(connectSystem({ servers }), { code: 'REFUSED', message: /TLS/ });
  await t.rejects(connectSystem({ servers, certs: foreign.app }), { code: 'REFUSED' });
  await t.rejects(connectStore({ servers, certs: app }), { message: /use connectSystem/ });
  const wrongPort = connectSystem({ servers: [`127.0.0.1:${listen}`], certs: app });
  await t.rejects(wrongPort, { code: 'REFUSED', message: /give it a peerPort/ });
});

repeatTest('a caller loads no server code, and starts no thread', async (t) => {
  const { start, folder, dataDir } = shopOf(t);
  await start('shop');
  const program = `import { registerHooks } from 'node:module';
const loaded = [];
registerHooks({ load: (url, context, next) => (loaded.push(url), next(url, context)) });
process.on('worker', () => loaded.push('a thread'));
const { connectSystem } = await import('conclave/system');
const shop = await connectSystem({ dataDir: process.argv[1] });
await shop.actors.till.send({ type: 'add' });
await shop.close();
console.log(JSON.stringify(loaded));`;
  const words = ['--input-type=module', '-e', program, dataDir];
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd: folder });
  const server = /a thread|shop\.mjs|piscina|\/raft\/|actor-system|driver\.js|relay\.js|stepper/;
  t.same(
    JSON.parse(stdout).filter((it: string) => server.test(it)),
    [],
  );
});

test('admin --data shows, backs up and stops a system that a program has started', async (t) => {
  const { start, folder, dataDir } = shopOf(t);
  const system = await start('shop');
  const admin = (...words: string[]) => conclaveHere(['admin', '--data', dataDir, ...words]);
  const [backup, restored] = [join(folder, 'backup'), join(folder, 'restored')];
  await system.actors.till.send({ type: 'add', item: 7 });
  await system.actors.till.send({ type: 'throw' }).catch(() => {});
  await until(() => system.health().actors.till.lastError !== undefined);
  t.match((await admin('status')).stdout, /till +actor +running +0 +0 +1 +jammed/);
  t.match(await admin('drain', 'a'), { code: 2, stderr: /needs a cluster/ });
  t.match(await admin('backup', backup), { code: 0, stdout: /a backup of a system/ });
  t.match(await conclaveHere(['restore', backup, '--verify']), { code: 0, stdout: /^valid/ });
  t.match(await conclaveHere(['restore', dataDir, '--verify']), { stderr: /is not a backup/ });
  t.match(await conclaveHere(['restore', backup, '--data', dataDir]), { stderr: /is not empty/ });
  t.match(await conclaveHere(['restore', backup, '--data', restored]), { code: 0 });
  const copy = await start('shop', { dataDir: restored });
  t.same((await copy.actors.till.getSnapshot()).context.items, [7]);
  t.match(await admin('stop'), { code: 0 });
  await until(() => !existsSync(join(dataDir, 'attach.json')));
  t.match((await admin('status')).stderr, /no running system uses/);
});
