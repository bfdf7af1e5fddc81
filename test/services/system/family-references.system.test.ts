/** The application's view of families, and sockets, on real threads. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { test } from 'tap';
import { senderOf } from '../../../src/services/system/index.js';
import { until } from '../../until.js';
import { FOREVER, starterOf } from './module-project.js';

const add = { type: 'add' };
const ordersWith = (state: string, more = '') => `
const machine = createMachine({
  context: ({ self }) => ({ key: keyOf(self), total: 0 }),
  initial: '${state}',
  states: { ${state}: {}, broken: { after: { 1: { actions: () => JSON.parse('{') } } }, finished: { type: 'final' } },
  on: {
    add: { actions: assign({ total: ({ context }) => context.total + 1 }) },
    break: '.broken',
    finish: '.finished',
    crash: { actions: () => void setImmediate(() => JSON.parse('{')) },
    pass: { actions: sendTo(({ event }) => member(event.family, event.key), ({ event }) => ({ type: event.as, caller: senderOf(event) })) },
    answer: { actions: sendTo(({ event }) => peer(event.caller), ({ event }) => ({ type: senderOf(event) })) },
  },
});
export default defineSystem({ families: { order: { machine, persist: true, ${more} } } });`;
const keysUpTo = (length: number) => Array.from({ length }, (_, at) => `${at}`);

test('families: reading creates nothing, and a watcher follows its member alone', async (t) => {
  const system = await starterOf(t, { app: ordersWith('open') })('app', { threads: 2 });
  const { order } = system.families;
  const a = order.get('a@b#1');
  const totals: number[] = [];
  const waiting = a.waitFor(({ context }: never) => context['total'] === 2);
  t.same([await a.getSnapshot(FOREVER), await order.list(FOREVER)], [undefined, []]);
  a.subscribe(({ context }: never) => totals.push(context['total']));
  await Promise.all(
    [...keysUpTo(20), a.key, a.key].map((key) => order.get(key).send(add, FOREVER)),
  );
  t.same((await waiting).context, { key: 'a@b#1', total: 2 });
  await system.kill('order');
  await t.rejects(a.send(add, { timeoutMs: 1 }), /no reply to 'add' from 'order#a%40b%231'/);
  const read = a.getSnapshot(FOREVER);
  await system.restart('order');
  t.equal((await read).context.total, 2);
  await a.send({ type: 'finish' }, FOREVER);
  await t.rejects(a.send(add, FOREVER), { code: 'FINISHED' });
  t.same((await order.list(FOREVER)).at(-1), { key: 'a@b#1', status: 'done' });
  await order.remove(a.key, FOREVER);
  t.equal(await a.getSnapshot(FOREVER), undefined);
  t.same(totals, [0, 1, 2, 2, 2]);
});

test('families: members do not share the objects of an assign', async (t) => {
  const start = starterOf(t, {
    app: `
    const push = ({ context }) => context.items.push(1);
    const machine = createMachine({ entry: assign({ items: [] }), on: { add: { actions: push } } });
    export default defineSystem({ families: { order: { machine, persist: false } } });`,
  });
  const { order } = (await start('app', { threads: 1 })).families;
  for (const key of ['a', 'b']) await order.get(key).send(add, FOREVER);
  t.same((await order.get('b').getSnapshot(FOREVER)).context, { items: [1] });
});

test('families: the network takes the name of a family', async (t) => {
  const system = await starterOf(t, { app: ordersWith('open') })('app');
  const { network } = system;
  const members = keysUpTo(12).map((key) => system.families.order.get(key));
  const faults = [
    () => network.disconnect('order'),
    () => network.partition([['order'], ['application']]),
    () => network.cut('application', 'order'),
    () => network.setLink('application', 'order', { dropPpm: 1_000_000 }),
  ];
  for (const fault of faults) {
    network.heal();
    fault();
    await Promise.allSettled(members.map((it) => it.send(add, { timeoutMs: 0 })));
  }
  t.match(network.counters('application', 'order'), { sent: 48, dropped: 48 });
  t.same(await system.families.order.list(FOREVER), []);
});

test('families: a member fails alone, but an uncaught exception restarts the thread', async (t) => {
  const supervision = { restartsMax: 1, backoffMs: 1 };
  const system = await starterOf(t, { app: ordersWith('open') })('app', {
    supervision,
    threads: 1,
  });
  const { order } = system.families;
  const waiting = t.rejects(
    order.get('a').waitFor(() => false),
    { code: 'ACTOR_FAILED' },
  );
  await order.get('a').send({ type: 'break' }, FOREVER);
  await waiting;
  await t.rejects(order.get('a').send(add, FOREVER), {
    code: 'ACTOR_FAILED',
    cause: { name: 'SyntaxError' },
  });
  await t.rejects(system.restart('order#a'), /one member; pass the name of its family, 'order'/);
  await order.get('b').send(add, FOREVER);
  t.same(
    (await order.list(FOREVER)).map(({ status }: never) => status),
    ['failed', 'active'],
  );
  await order
    .get('b')
    .send({ type: 'crash' }, FOREVER)
    .catch(() => {});
  await until(
    () => system.events.filter(({ incarnation }: never) => incarnation === 2).length === 4,
  );
  t.equal((await order.get('b').getSnapshot(FOREVER)).context.total, 1);
});

test('families: past the limit, a call rejects and a message is a dead letter', async (t) => {
  const system = await starterOf(t, { app: ordersWith('open', 'membersMax: 10') })('app', {
    threads: 2,
  });
  const { order } = system.families;
  const results = await Promise.allSettled(
    keysUpTo(40).map((key) => order.get(key).send(add, FOREVER)),
  );
  t.same(
    results.flatMap((it) => (it.status === 'rejected' ? it.reason.code : [])),
    Array(30).fill('LIMIT'),
  );
  await system.restart('order');
  const [first, second] = await order.list(FOREVER);
  await order
    .get(first.key)
    .send({ type: 'pass', family: 'order', key: 'new', as: 'add' }, FOREVER);
  await until(() => system.logs().length > 0);
  t.match(system.logs(), [/keeps 'add' from 'order#.*'order#new'.*has 10 members/]);
  await order.remove(second.key, FOREVER);
  await order.get('new').send(add, FOREVER);
});

test('families: an edit that makes members unloadable is refused with their number', async (t) => {
  const start = starterOf(t, { old: ordersWith('open'), edited: ordersWith('renamed') });
  const first = await start('old');
  await Promise.all(keysUpTo(30).map((key) => first.families.order.get(key).send(add, FOREVER)));
  await first.families.order.get('0').send({ type: 'finish' }, FOREVER);
  await first.close();
  const refusal = /cannot load 29 of its members: '\d+', .* more.*'open' was removed.*migrate/s;
  for (const threads of [1, 3]) await t.rejects(start('edited', { threads }), refusal);
  t.equal((await (await start('old')).families.order.list(FOREVER)).length, 30);
});

test('families: members and callers reach the members of another server', async (t) => {
  const start = starterOf(t, { app: ordersWith('open') });
  const bank = await start('app', { server: 'bank', listen: '127.0.0.1:0' });
  const peers = { bank: `127.0.0.1:${bank.servers.port}` };
  const shop = await start('app', { server: 'shop', listen: '127.0.0.1:0', peers });
  bank.servers.add('shop', `127.0.0.1:${shop.servers.port}`);
  await Promise.all([shop.servers.connected('bank'), bank.servers.connected('shop')]);
  await shop.remote('order@bank', 'x@y').send(add, FOREVER);
  t.equal((await bank.families.order.get('x@y').getSnapshot(FOREVER)).context.total, 1);
  for (const [family, from] of [
    ['order', 'order#a'],
    ['order@shop', 'order#a@shop'],
    ['order@bank', 'order#a@shop'],
  ]) {
    const reply = await shop.families.order
      .get('a')
      .ask({ type: 'pass', family, key: 'b', as: 'answer' }, FOREVER);
    t.same(
      [reply.type, senderOf(reply)],
      [from, family === 'order@bank' ? 'order#b@bank' : 'order#b'],
    );
  }
  const bad = shop.remote('order@bank', 'c').send({ type: 'pass' }, FOREVER);
  await t.rejects(bad, { code: 'STEP_FAILED', message: /'pass' threw in 'order#c'/ });
});

test('sockets: a listener gets its port back after a kill and a removal', async (t) => {
  const start = starterOf(t, {
    app: `
    import { createServer } from 'node:net';
    let port = 0;
    const src = fromCallback(({ sendBack, receive }) => {
      const sockets = [];
      const server = createServer((socket) => {
        sockets.push(socket.on('error', () => {}).on('data', (text) => sendBack({ type: String(text) })));
      });
      server.listen(port, '127.0.0.1', () => sendBack({ type: 'listening', port: (port = server.address().port) }));
      receive(({ type }) => sockets.at(-1).end(type));
      return () => server.close() && sockets.forEach((it) => it.destroy());
    });
    const machine = createMachine({
      invoke: { id: 'server', src },
      on: {
        listening: { actions: emit(({ event }) => event) },
        ping: { actions: sendTo('server', { type: 'pong' }) },
      },
    });
    export default defineSystem({ actors: { other: { machine: createMachine({}), persist: false } }, families: { door: { machine, persist: false } } });`,
  });
  const ports: number[] = [];
  const onEmit = (_: string, event: { type: string }) => ports.push(Object(event).port);
  const system = await start('app', { shareThreads: true, threads: 1, onEmit });
  const door = system.families.door.get('a');
  const ends = [
    () => {},
    () => system.restart('door'),
    () => system.families.door.remove('a', FOREVER),
  ];
  for (const [at, end] of ends.entries()) {
    await end();
    await door.send(add, FOREVER);
    await until(() => ports.length > at);
    const socket = connect(ports[0] as number, '127.0.0.1');
    socket.write('ping');
    t.equal(String(await once(socket, 'data')), 'pong');
    socket.destroy();
  }
  t.equal(system.events.filter(({ death }: never) => death?.['cause'] === 'failed').length, 0);
});
