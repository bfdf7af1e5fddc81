/** Stops, bad requests and restarts on real threads. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { senderOf } from '../../../src/services/system/index.js';
import { until } from '../../until.js';
import { FOREVER, starterOf } from './module-project.js';

const go = { type: 'go' };

/** A request throws in the stage that it names, after it has changed the context in place. */
const PIPELINE = `
const stage = (next) => createMachine({
  context: { ids: [] },
  on: {
    order: {
      actions: [
        ({ context, event }) => context.ids.push(event.id),
        ...(next ? [forwardTo(peer(next))] : []),
        ({ event, self }) => event.failsIn === self.id && JSON.parse('{'),
      ],
    },
  },
});
export default defineSystem({
  actors: {
    shop: { machine: stage('billing'), persist: true },
    billing: { machine: stage('ledger'), persist: true },
    ledger: { machine: stage(), persist: true },
  },
});`;

test('application: each acknowledged request reaches the end once, through bad ones and stops', async (t) => {
  const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 2 ** 32));
  t.comment(`SEED=${seed}`);
  const random = stream(seed, 'pipeline');
  const start = starterOf(t, { app: PIPELINE });
  const expected: string[][] = [[], [], [], [], [], []];
  const codes = new Set<string>();
  let count = 0;
  for (let round = 0; round < 4; round++) {
    const system = await start('app', { shareThreads: round % 4 > 0, threads: 1 + (round % 2) });
    const closeAt = count + random.uniform(1, 400);
    const call = async (caller: number): Promise<boolean> => {
      const id = `${caller} ${count}`;
      const failsIn = random.pick(['shop', 'billing', 'ledger', '', '', '', '', '']);
      const sent = system.actors.shop.send({ type: 'order', id, failsIn }, FOREVER);
      if (++count === closeAt) void system.close({ drainMs: Infinity });
      const code = await sent.then(
        () => undefined,
        (error: { code: string }) => error.code,
      );
      if (code !== 'CLOSED') t.equal(code, failsIn === 'shop' ? 'STEP_FAILED' : undefined);
      if (code === undefined && failsIn === '') expected[caller]?.push(id);
      codes.add(code);
      return code !== 'CLOSED';
    };
    await Promise.all(
      expected.map(async (_, caller) => {
        while ((await Promise.all([call(caller), call(caller), call(caller)])).every(Boolean));
      }),
    );
    await system.close();
    t.notOk(
      system.events.some(({ incarnation = 1 }) => incarnation > 1),
      'no actor has restarted',
    );
    t.ok(system.logs().length <= 3 * 11 * 10, 'the reports are bounded');
  }
  const { ids } = (await (await start('app')).actors.ledger.getSnapshot(FOREVER)).context;
  const reached = expected.map((_, caller) =>
    ids.filter((id: string) => id.startsWith(`${caller} `)),
  );
  t.same(reached, expected, `SEED=${seed}`);
  t.equal(codes.size, 3);
});

test('application: close waits for delayed messages, but not for actors that cannot work', async (t) => {
  const start = starterOf(t, { app: PIPELINE });
  for (const shareThreads of [false, true]) {
    const system = await start('app', { shareThreads });
    const delay = { kind: 'constant', micros: 50_000 };
    system.network.setLink('shop', 'billing', { delay });
    system.network.setLink('shop', 'application', { delay });
    if (shareThreads) await system.kill('ledger');
    else system.actorSystem.pause('ledger');
    const sent = system.actors.shop.send({ type: 'order', id: 1 }, FOREVER);
    const read = system.actors.billing.waitFor(
      ({ context }: never) => context['ids']['length'] > Number(shareThreads),
    );
    const unanswered = t.rejects(system.actors.shop.ask(go, FOREVER), { code: 'CLOSED' });
    const closed = system.close({ drainMs: Infinity });
    await t.rejects(system.actors.shop.send(go), { code: 'CLOSED' });
    await t.rejects(system.actors.shop.getSnapshot(), { code: 'CLOSED' });
    await Promise.all([sent, read, unanswered, closed]);
    t.same(system.logs(), []);
  }
});

test('application: at its limit, close resolves and names the busy actors', async (t) => {
  const start = starterOf(t, {
    app: `
    const ball = (other) => createMachine({ on: { go: { actions: forwardTo(peer(other)) } } });
    const busy = createMachine({
      initial: 'a',
      states: { a: { after: { 0: { target: 'a', reenter: true } } } },
      invoke: { src: fromCallback(({ sendBack }) => {
        const timer = setInterval(sendBack, 0, { type: 'tick' });
        return () => clearInterval(timer);
      }) },
    });
    export default defineSystem({
      actors: { a: { machine: ball('b'), persist: false }, b: { machine: ball('a'), persist: false }, timers: { machine: busy, persist: false } },
    });`,
  });
  const quiet = await start('app', { shareThreads: true });
  await t.rejects(quiet.close({ drainMs: -1 }), { code: 'USAGE' });
  await quiet.actors.timers.send(go, FOREVER);
  await quiet.close({ drainMs: Infinity });
  for (const drainMs of [0, 300]) {
    const system = await start('app');
    await system.actors.a.send(go, FOREVER);
    await system.close({ drainMs });
    t.match(system.logs(), drainMs === 0 ? [] : [/busy actors after 300 ms.*'[ab]'.*pass drainMs/]);
  }
});

test('application: after the supervisor has given up, calls fail at once', async (t) => {
  const start = starterOf(t, { app: PIPELINE });
  const system = await start('app', { supervision: { restart: 'never' } });
  const { shop, billing } = system.actors;
  const thrown = { code: 'STEP_FAILED', cause: { name: 'SyntaxError' } };
  await t.rejects(shop.send({ type: 'order', failsIn: 'shop' }, FOREVER), thrown);
  await t.rejects(shop.send(go, FOREVER), { code: 'ACTOR_FAILED' });
  await t.rejects(
    shop.waitFor(() => false),
    { code: 'ACTOR_FAILED' },
  );
  await system.restart('shop');
  await shop.send(go, FOREVER);
  await system.kill('billing');
  await t.rejects(billing.send(go, { timeoutMs: 1 }), { code: 'TIMEOUT' });
});

test('application: neither a stored error nor an unstorable result repeats a request', async (t) => {
  const requests: unknown[] = [];
  const server = createServer((request, response) => {
    requests.push(request.url);
    if (request.url === '/failing') request.destroy();
    else response.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  const start = starterOf(t, {
    app: `
    const keep = { target: 'over', actions: assign({ result: ({ event }) => event.error ?? event.output }) };
    const url = 'http://127.0.0.1:${(server.address() as AddressInfo).port}/';
    const src = fromPromise(({ input }) => fetch(url + input));
    const invoke = { src, input: ({ self }) => self.id, onDone: keep, onError: keep };
    const machine = createMachine({ initial: 'asking', states: { asking: { invoke }, over: {} } });
    export default defineSystem({
      actors: { failing: { machine, persist: true }, unstorable: { machine, persist: true } },
    });`,
  });
  const system = await start('app', { shareThreads: true });
  const { failing, unstorable } = system.actors;
  const { context } = await failing.waitFor(({ value }: never) => value === 'over');
  t.match(context.result, { name: 'TypeError', cause: { code: 'UND_ERR_SOCKET' } });
  const stopped = { code: 'ACTOR_FAILED', message: /cannot store.*an instance of/ };
  await t.rejects(
    unstorable.waitFor(() => false),
    stopped,
  );
  t.same(requests.sort(), ['/failing', '/unstorable']);
  await system.restart('unstorable');
  await until(() => requests.length === 3);
});

test('application: a deadline passes while the process is down', async (t) => {
  const start = starterOf(t, {
    app: `
    const machine = createMachine({
      initial: 'new',
      states: { new: { on: { go: 'open' } }, open: { after: { 200: 'expired' }, on: { go: 'accepted' } }, accepted: {}, expired: {} },
    });
    export default defineSystem({ actors: { offer: { machine, persist: true } } });`,
  });
  const first = await start('app');
  await Promise.all([first.actors.offer.send(go, FOREVER), first.close({ drainMs: Infinity })]);
  const dueMs = Date.now() + 200;
  await until(() => Date.now() > dueMs);
  const { offer } = (await start('app')).actors;
  const [before, after] = await Promise.all([
    offer.getSnapshot(FOREVER),
    offer.send(go, FOREVER).then(() => offer.getSnapshot(FOREVER)),
  ]);
  t.same([before.value, after.value], ['expired', 'expired']);
});

test('application: a name with the own server gets the senders that another server would', async (t) => {
  const start = starterOf(t, {
    app: `
    const note = emit(({ event, self }) => ({ type: self.id + ' from ' + senderOf(event).split('#')[0] }));
    const machine = createMachine({
      on: {
        start: { actions: sendTo(({ event }) => peer(event.to), ({ event, self }) => ({ type: event.how, self })) },
        bySender: { actions: [note, sendTo(sender, { type: 'reply' })] },
        bySelf: { actions: [note, sendTo(({ event }) => event.self, { type: 'reply' })] },
        reply: { actions: note },
      },
    });
    export default defineSystem({ actors: { chair: { machine, persist: true }, a: { machine, persist: false } } });`,
  });
  const seen: string[] = [];
  const onEmit = (_: string, { type }: { type: string }) => seen.push(type);
  const system = await start('app', {
    server: 'one',
    listen: '127.0.0.1:0',
    shareThreads: true,
    onEmit,
  });
  for (const suffix of ['', '@one']) {
    for (const how of ['bySender', 'bySelf']) {
      await system.actors.chair.send({ type: 'start', to: `a${suffix}`, how }, FOREVER);
      await until(() => seen.length === 2);
      t.same(seen.splice(0).sort(), [`a from chair${suffix}`, `chair from a${suffix}`]);
    }
    const a = suffix === '' ? system.actors.a : system.remote('a@one');
    t.equal(senderOf(await a.ask({ type: 'bySender' }, FOREVER)), `a${suffix}`);
    await until(() => seen.splice(0).length === 1);
  }
});
