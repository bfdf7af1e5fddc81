// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
/** The trouble of one actor stays with that actor, and a rejected call says what has happened. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { MAILBOX_INPUTS_MAX } from '../../../src/runtime/router/overflow.js';
import { startSystem } from '../../../src/services/system/index.js';
import { ROOT } from '../../docs/documents.js';
import { examplesOf, importExample } from '../../docs/examples.js';
import { repeatTest, test } from '../../repeats.js';
import { conclave } from '../../tools/cli/child.js';
import { projectWith } from '../../tools/cli/user-project.js';
import { until } from '../../until.js';
import { FOREVER, starterOf } from './module-project.js';

const GUIDE = 'docs/guides/actor-applications.md';
const go = { type: 'go' };
const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    ({ code, reason }) => `${code} ${reason}`,
  );

const ANALYTICS = `
const track = async () => { throw new Error('analytics is down'); };
const machine = createMachine({ entry: track, context: { n: 0 }, on: { go: { actions: [track, assign({ n: ({ context }) => context.n + 1 })] } } });`;

test('trouble: an async action that rejects is reported at a bounded rate, and nothing restarts', async (t) => {
  const start = starterOf(t, {
    app: `${ANALYTICS} export default defineSystem({ actors: { own: { machine, persist: false } }, families: { visitor: { machine, persist: false } } });`,
  });
  const system = await start('app', { supervision: {} });
  for (const actor of [system.actors.own, system.families.visitor.get('v')]) {
    for (let count = 0; count < 50; count++) await actor.send(go, FOREVER);
    t.equal((await actor.getSnapshot(FOREVER)).context.n, 50);
  }
  t.same(
    system.events.filter((it: any) => it.type === 'exited'),
    [],
  );
  await system.close();
  const logs: string[] = system.logs();
  t.ok(
    logs.includes("visitor#v: the promise of the action 'track' was rejected: analytics is down"),
  );
  t.equal(
    logs.reduce((sum, it) => sum + Number(/^(\d+) more/.exec(it)?.[1] ?? 1), 0),
    102,
  );
  t.ok(logs.length < 102);
});

test('trouble: an async action that rejects fails a search', async (t) => {
  const module = `import { defineSystem } from 'conclave/system';
import { assign, createMachine } from 'xstate';
${ANALYTICS} export default defineSystem({ actors: { a: { machine, persist: false } } });`;
  const cwd = projectWith(t, { 'app.mjs': module });
  for (const flags of [['--seed', '1'], ['--exhaustive']]) {
    const { code, stderr } = await conclave(['sim', 'app.mjs', ...flags], { cwd });
    t.equal(code, 1);
    t.match(stderr, /action 'track' of 'a' was rejected: analytics is down \(app.mjs:4/);
  }
});

test('trouble: a backlog of one member does not hold up its first answers, or another family', async (t) => {
  // The backlog has no end until the other family has had a turn.
  const start = starterOf(t, {
    app: `
let isSlow = true;
const work = () => isSlow && Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 25);
const room = createMachine({ context: { slow: 0 }, on: { go: { actions: [work, assign({ slow: ({ context }) => context.slow + isSlow })] } } });
const player = createMachine({ on: { go: { actions: () => { isSlow = false; } } } });
export default defineSystem({ families: { room: { machine: room, persist: true }, player: { machine: player, persist: false } } });`,
  });
  const { families } = await start('app', { threads: 1 });
  const hot = families.room.get('hot');
  const calls = Array.from({ length: 4000 }, () => hot.send(go, FOREVER));
  await calls[2];
  await families.player.get('cold').send(go, FOREVER);
  await Promise.all(calls);
  t.ok((await hot.getSnapshot(FOREVER)).context.slow < 4000);
});

repeatTest(
  'trouble: timers wait for a congested mailbox, and a call to a full one rejects at once',
  async (t) => {
    const start = starterOf(t, {
      app: `
const stock = createMachine({ context: { n: 0 }, on: { go: { actions: assign({ n: ({ context }) => context.n + 1 }) } } });
const order = createMachine({
  initial: 'new',
  states: { new: { on: { go: 'open' } }, open: { after: { 1: 'expired' } }, expired: { type: 'final', entry: Array(10).fill(sendTo(peer('stock'), { type: 'go' })) } },
});
export default defineSystem({ actors: { stock: { machine: stock, persist: false } }, families: { order: { machine: order, persist: true } } });`,
    });
    const system = await start('app', { shareThreads: true, threads: 1 });
    const { stock } = system.actors;
    const orders = system.families.order;
    const send = (count: number) =>
      Array.from({ length: count }, () => outcomeOf(stock.send(go, FOREVER)));
    system.actorSystem.pause('stock');
    const keys = Array.from({ length: 8000 }, (_, at) => `${at}`);
    await Promise.all(keys.map((key) => orders.get(key).send(go, FOREVER)));
    const finished = async () =>
      (await orders.list(FOREVER)).filter((it: any) => it.status === 'done').length;
    await until(async () => (await finished()) * 10 >= MAILBOX_INPUTS_MAX / 4);
    system.actorSystem.resume('stock');
    await until(async () => (await finished()) === keys.length);
    await stock.send(go, FOREVER);
    t.same([(await stock.getSnapshot(FOREVER)).context.n, system.logs()], [80_001, []]);

    system.actorSystem.pause('stock');
    const calls = send(MAILBOX_INPUTS_MAX + 1);
    t.equal(await calls.at(-1), 'LIMIT full');
    await until(() => system.logs().some((it: string) => it.includes('the mailbox is full')));
    await system.kill('stock');
    await Promise.all(keys.map((key) => orders.get(`next ${key}`).send(go, FOREVER)));
    await until(async () => (await finished()) === 2 * keys.length);
    await system.close({ drainMs: 0 });
    t.match(await calls[0], / unanswered$/);
  },
);

test('trouble: close handles a result and starts no persistent invoke', async (t) => {
  const requests: string[] = [];
  let answer = () => {};
  const server = createServer((request, response) => {
    requests.push(request.url as string);
    answer = () => response.end();
  }).listen(0, '127.0.0.1');
  t.teardown(() => void server.close().closeAllConnections());
  await once(server, 'listening');
  const start = starterOf(t, {
    app: `
const src = fromPromise(({ input, signal }) => fetch('http://127.0.0.1:${(server.address() as any).port}/' + input, { signal }).then(() => {}));
const machine = createMachine({
  context: {},
  initial: 'open',
  states: {
    open: { on: { go: { target: 'paying', actions: assign({ caller: ({ event }) => senderOf(event) }) } } },
    paying: { invoke: { src, input: 'charge', onDone: 'shipping' } },
    shipping: { entry: sendTo(({ context }) => peer(context.caller), { type: 'receipt' }), invoke: { src, input: 'ship' } },
  },
});
export default defineSystem({ families: { order: { machine, persist: true } } });`,
  });
  const first = await start('app');
  const receipt = first.families.order.get('A').ask(go, FOREVER);
  await until(() => requests.length === 1);
  await t.rejects(first.close({ finishPromises: 'yes' }), { code: 'USAGE' });
  const closed = first.close({ drainMs: Infinity });
  t.equal(await outcomeOf(first.families.order.get('B').send(go)), 'CLOSED unanswered');
  answer();
  await closed;
  t.same([await receipt, requests, first.logs()], [{ type: 'receipt' }, ['/charge'], []]);

  const second = await start('app');
  await until(() => requests.length === 2);
  await second.close({ drainMs: 20 });
  t.match([requests, second.logs()], [['/charge', '/ship'], [/stops these busy actors/]]);
});

test("trouble: the guide's handler chooses its status from the reason", async (t) => {
  const { files } = examplesOf(readFileSync(join(ROOT, GUIDE), 'utf8'));
  const folder = projectWith(t, { 'shop.mjs': files.get('shop.js') as string });
  const options = { module: join(folder, 'shop.mjs'), dataDir: join(folder, 'data'), onEvent() {} };
  const system: any = await startSystem(options);
  const { handlerOf } = await importExample(GUIDE, 'handler.js');
  const orders = system.families.order;
  // A busy machine must not turn an answer into a timeout.
  const send = (key: string) => (event: unknown, more: object) =>
    orders.get(key).send(event, { ...more, ...FOREVER });
  const handler = handlerOf({ get: (key: string) => ({ send: send(key) }) });
  const statusOf = async (url: string) => {
    const response = { statusCode: 200, end() {} };
    await handler({ url }, response);
    return response.statusCode;
  };
  const statuses = [];
  for (const url of ['/A/pay', '/A/add?name=tea', '/A/add', '/A/pay', '/A/pay'])
    statuses.push(await statusOf(url));
  t.same(statuses, [404, 200, 400, 200, 409]);
  const strictly = { strict: true, ...FOREVER };
  t.equal(await outcomeOf(orders.get('A').ask({ type: 'pay' }, strictly)), 'FINISHED ignored');
  t.equal(await outcomeOf(orders.get('B').ask(go, strictly)), 'EVENT_IGNORED ignored');
  t.equal(await outcomeOf(orders.get('B').send({ type: 'add' }, strictly)), 'STEP_FAILED threw');
  t.equal(await outcomeOf(orders.get('B').send(go, { strict: 1 })), 'USAGE undefined');
  await system.kill('order');
  t.match(await outcomeOf(orders.get('A').send(go, { timeoutMs: 1 })), 'TIMEOUT unanswered');
  await system.close();
  t.equal(await statusOf('/A/pay'), 503);
});
