/** The behavior that only `testSystem` has: virtual time, stubs, and failures that end a test. */
import { randomBytes, randomUUID, randomUUIDv7 } from 'node:crypto';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { test } from 'tap';
import {
  type AnyStateMachine,
  assign,
  createMachine,
  fromCallback,
  fromPromise,
  sendTo,
  setup,
} from 'xstate';
import {
  defineSystem,
  peer,
  type SystemSource,
  sender,
} from '../../../src/services/system/index.js';
import { threadNames } from '../../../src/services/system/messaging/addresses.js';
import { type TestSystemOptions, testSystem } from '../../../src/tools/system-test/index.js';
import shop from '../../fixtures/shop-system.js';

const tea = { type: 'add', name: 'tea' };
const pay = { type: 'pay' };

/** Runs one persistent actor, `a`. */
function single(machine: AnyStateMachine, more: SystemSource = {}, options?: TestSystemOptions) {
  const actors = { a: { machine, persist: true } };
  const system = testSystem(defineSystem({ ...more, actors }), options);
  const a = system.actors['a'] as NonNullable<(typeof system.actors)[string]>;
  return { ...system, a, read: async () => (await a.getSnapshot()).context };
}

test('testSystem: a timer fires at its millisecond, also across a restart', async (t) => {
  const system = testSystem(shop);
  const order = system.families.order.get('A');
  await order.send(tea);
  await system.advance(600_000);
  await system.restart('order');
  await system.advance(299_999);
  t.equal((await order.getSnapshot())?.value, 'open');
  await system.advance(1);
  t.equal((await order.getSnapshot())?.value, 'expired');
  for (const ms of [-1, Number.NaN, Infinity, '1']) {
    await t.rejects(system.advance(ms as number), { code: 'USAGE' });
  }
  await system.close();
  await t.rejects(system.advance(1), { code: 'CLOSED' });
});

test('testSystem: stubs and timers without a delay take no time', async (t) => {
  const note = assign({ times: ({ context }) => [...context['times'], Date.now() % 1e6] });
  const machine = setup({ actors: { work: fromPromise(async () => {}) } }).createMachine({
    context: { times: [] },
    initial: 'waiting',
    states: {
      waiting: { after: { 1000: 'working' } },
      working: { invoke: { src: 'work', onDone: 'yielding' } },
      yielding: { after: { 0: { target: 'waiting', actions: note as never } } },
    },
  });
  const work = async () => {
    for (let hops = 0; hops < 100; hops++) await undefined;
  };
  const { advance, read } = single(machine, {}, { stubs: { work } });
  await advance(3000);
  t.same(await read(), { times: [1000, 2000, 3000] });
});

test('testSystem: the test decides when a stub settles', async (t) => {
  const settlers: ((price: number) => void)[] = [];
  const charge = () => new Promise((resolve) => settlers.push(resolve));
  const system = testSystem(shop, { stubs: { charge } });
  const order = system.families.order.get('A');
  await order.send(pay);
  await system.advance(1e9);
  await system.restart('order');
  settlers[0]?.(1);
  t.equal((await order.getSnapshot())?.value, 'charging', 'the first result is obsolete');
  settlers[1]?.(2);
  t.equal((await order.getSnapshot())?.context.price, 2);

  const other = system.families.order.get('B');
  const states: unknown[] = [];
  await other.send(pay);
  other.subscribe(({ value }) => states.push(value));
  const closed = system.close({ finishPromises: true });
  settlers[2]?.(3);
  await closed;
  t.same(states, ['paid']);
});

test('testSystem: a stub has the tools of the search, and choose takes the first', async (t) => {
  const machine = createMachine({
    context: {},
    invoke: {
      id: 'call',
      src: fromPromise(async () => {}),
      input: 7,
      onDone: { actions: assign(({ event }) => event.output as object) },
      onError: { actions: assign(({ event }) => ({ error: Object(event.error).message })) },
    },
  });
  const stubs: SystemSource['stubs'] = {
    call: ({ input, actor, memory, choose }) => ({ input, actor, memory, is: choose([1, 2, 3]) }),
  };
  const expected = { input: 7, actor: 'a', memory: 'm', is: 1 };
  t.same(await single(machine, { stubs, memory: () => 'm' }).read(), expected);
  const call = () => Promise.reject(new Error('declined'));
  t.same(await single(machine, { stubs }, { stubs: { call } }).read(), { error: 'declined' });
  await t.rejects(single(machine).read(), { code: 'USAGE', message: /pass stubs: { 'call':/ });
  t.throws(() => single(machine, {}, { stubs: { cal: call } }), /no invoke; use one of 'call'$/);
  t.throws(() => testSystem('./shop.js' as never), { code: 'USAGE' });
});

test('testSystem: an unanswered call times out at the next turn, unless time passes', async (t) => {
  const reply = sendTo(sender, { type: 'pong' }, { delay: 1000 });
  const { a, advance } = single(createMachine({ on: { ping: { actions: reply } } }));
  const timeout = { code: 'TIMEOUT', message: /call advance\(ms\)/ };
  await t.rejects(a.ask({ type: 'ping' }), { ...timeout, reason: 'unanswered' });
  let error: unknown;
  a.waitFor(() => false).catch((it) => (error = it));
  await setImmediate();
  t.match(error, timeout);
  const answer = a.ask({ type: 'ping' });
  await testSystem(shop).advance(5000);
  await advance(1000);
  t.same(await answer, { type: 'pong' });
});

test('testSystem: a violation rejects the current call and close, with the steps', async (t) => {
  const system = testSystem(shop);
  const order = system.families.order.get('A');
  await system.actors.stock.send({ type: 'take', count: 10 });
  await system.advance(25);
  await order.send(tea);
  const message = `the invariant is violated: oversold
The steps:
   0 ms  stock starts as open (left 10, restarts 0)
   0 ms  line starts with echoes 0; invokes echo
   0 ms  stock gets take(count 10) from application: left = 0
  25 ms  order#A is created as open (id A, items [], price 0)
  25 ms  order#A gets add(name tea) from application: items = [tea]
  25 ms  order#A gets pay from application: open → charging; invokes charge(items [tea])
  25 ms  order#A gets onDone(output 1): charging → paid; price = 1; sends take(count 1) to stock; emits paid
  25 ms  stock gets take(count 1) from order#A: left = -1`;
  t.equal(await order.send(pay).catch((it) => it.message), message);
  t.equal((await system.actors.stock.getSnapshot()).context['left'], -1);
  await t.rejects(system.close(), { code: 'APP', message });
});

test('testSystem: the invariant sees removals, and skips the restored state', async (t) => {
  const machine = createMachine({
    initial: 'follower',
    states: { follower: { on: { lead: 'leader' } }, leader: {} },
    on: { 'conclave.restored': '.follower' },
  });
  const definition = defineSystem({
    families: { kept: { machine, persist: true }, lost: { machine } },
    actors: { named: { machine, persist: true } },
    invariant: ({ named }, { families, isDown }) => {
      const members = Object.entries(families).flatMap(([name, it]) => {
        return isDown(name) ? [] : [...it.values()];
      });
      const all = isDown('named') ? members : [named, ...members];
      return all.filter((it) => it.matches('leader')).length < 2;
    },
  });
  const { actors, families, kill, restart, close } = testSystem(definition);
  const lead = { type: 'lead' };
  await families.kept.get('a').send(lead);
  await families.kept.remove('a');
  await families.kept.get('b').send(lead);
  await kill('kept');
  await actors.named.send(lead);
  await restart('kept');
  await kill('named');
  await families.lost.get('c').send(lead);
  await restart('named');
  await restart('lost');
  await actors.named.send(lead);
  await t.rejects(families.kept.get('b').send(lead), /invariant returned false/);
  await t.rejects(close());
});

test("testSystem: the invariant sees a persistent member's first stored state", async (t) => {
  const add = { actions: assign({ items: 1 }) };
  const machine = createMachine({ context: { items: 0 }, on: { add } });
  const system = testSystem(
    defineSystem({
      families: { order: { machine, persist: true } },
      invariant: (_, { families }) => {
        return [...families.order.values()].every(({ context }) => context.items > 0);
      },
    }),
  );
  await system.families.order.get('A').send({ type: 'add' });
  await t.rejects(system.families.order.get('B').send({ type: 'other' }), { code: 'APP' });
  await t.rejects(system.close(), { code: 'APP' });
});

test('testSystem: node:crypto is seeded, and a stub replaces a plain action', async (t) => {
  const run = async () => {
    const mailed: string[] = [];
    const machine = setup({ actions: { mail: () => t.fail('the real action ran') } }).createMachine(
      {
        context: () => ({
          id: `${randomUUID()} ${randomUUIDv7()} ${randomBytes(4).toString('hex')}`,
        }),
        on: { pay: { actions: 'mail' } },
      },
    );
    const mail = ({ context }: { context: { id: string } }) => void mailed.push(context.id);
    const { a, close } = single(machine, {}, { stubs: { mail } } as never);
    await a.send(pay);
    await close();
    return mailed;
  };
  const first = await run();
  t.same([first.length, await run()], [1, first]);
});

test("testSystem: a failure names the line of the user's code that threw", async (t) => {
  const path = join(t.testdir({ 'shop.cjs': '\nmodule.exports = () => null.id;' }), 'shop.cjs');
  const actions = createRequire(import.meta.url)(path);
  const { advance } = single(createMachine({ after: { 10: { actions } } }));
  await t.rejects(advance(10), /'a' threw at .*shop\.cjs:2, and no caller/);
});

// On threads, such a read races with `close`, so the agreement suite cannot check this.
test('testSystem: close answers the reads that began before it', async (t) => {
  const { actors, families, close } = testSystem(shop);
  const reads = Promise.all([actors.line.getSnapshot(), families.ticket.list()]);
  await close();
  t.match(await reads, [{ status: 'active' }, []]);
});

test('testSystem: each exception that no caller receives fails the test', async (t) => {
  const fail = (): never => {
    throw new Error('broken');
  };
  const machine = createMachine({
    after: { 10: { actions: fail } },
    on: {
      throw: { actions: fail },
      pass: { actions: sendTo(peer('a'), { type: 'throw' }, { delay: 0 }) },
      reject: { actions: async () => fail() },
    },
  });
  const causes: Record<string, (system: ReturnType<typeof single>) => Promise<unknown>> = {
    'times out (after 10): throws': ({ advance }) => advance(10),
    'gets throw from a: throws': ({ a }) => a.send({ type: 'pass' }),
    'was rejected': ({ a }) => a.send({ type: 'reject' }),
  };
  for (const [text, cause] of Object.entries(causes)) {
    const system = single(machine);
    await t.rejects(system.a.send({ type: 'throw' }), { code: 'STEP_FAILED' });
    const error = await cause(system).catch((it) => it);
    t.match(error, { code: 'APP', cause: { message: 'broken' } });
    t.ok(String(error).includes(text), String(error));
    t.equal(await system.close().catch((it) => it), error);
  }
  await t.rejects(single(machine, {}, { onSnapshot: fail }).read(), /onSnapshot, onEmit or/);
  t.throws(() => single(createMachine({ entry: fail })), { code: 'ACTOR_FAILED' });
});

test('testSystem: only a pending call to the same member receives its exception', async (t) => {
  const machine = createMachine({ after: { 10: { actions: () => JSON.parse('{') } } });
  const definition = defineSystem({ families: { bomb: { machine } } });
  const options = { supervision: { restartsMax: 0 } };

  const late = testSystem(definition, options);
  await late.families.bomb.get('a').send(tea);
  await t.rejects(
    late.families.bomb.get('a').waitFor(() => false),
    { code: 'TIMEOUT' },
  );
  await t.rejects(late.advance(10), { code: 'APP' });

  // The timers of one partition fire in the same turn.
  const { partitionOf } = threadNames(definition, '');
  const other = [...'bcdefgh'].find((it) => partitionOf('bomb', it) === partitionOf('bomb', 'a'));
  const { families, advance } = testSystem(definition, options);
  for (const key of ['a', String(other)]) await families.bomb.get(key).send(tea);
  const waits = [1, 2].map(() =>
    families.bomb
      .get('a')
      .waitFor(() => false)
      .catch((it) => it.code),
  );
  await t.rejects(advance(10), { code: 'APP', message: `'bomb#${other}' threw` });
  t.same(await Promise.all(waits), ['ACTOR_FAILED', 'ACTOR_FAILED']);
});

test("testSystem: the exception of a callback's cleanup fails the test", async (t) => {
  const machine = createMachine({
    initial: 'open',
    states: {
      open: { invoke: { id: 'wire', src: fromCallback(() => {}) }, on: { pay: 'paid' } },
      paid: {},
    },
  });
  const { a, health } = single(machine, { stubs: { wire: () => () => JSON.parse('{') } });
  await t.rejects(a.send(pay), { code: 'APP', message: /the cleanup of 'wire' threw in 'a'/ });
  t.equal(health().actors['a']?.exceptions, 1);
});

test("testSystem: each system resets a memory that is one of the module's objects", async (t) => {
  const bank = { charges: 0 };
  const machine = createMachine({ invoke: { id: 'charge', src: fromPromise(async () => {}) } });
  const stubs = { charge: () => bank.charges++ };
  const definition = defineSystem({ actors: { a: { machine } }, memory: () => bank, stubs });
  for (const _ of [1, 2]) {
    await testSystem(definition).close();
    t.equal(bank.charges, 1);
  }
});

test('testSystem: a list has copies of the states', async (t) => {
  const machine = createMachine({ type: 'parallel', states: { left: {}, right: {} } });
  const { pair } = testSystem(defineSystem({ families: { pair: { machine } } })).families;
  await pair.get('a').send(tea);
  for (const { state } of await pair.list({ limit: 1 })) Object.assign(state, { left: 'changed' });
  t.same((await pair.get('a').getSnapshot())?.value, { left: {}, right: {} });
});

test('testSystem: Temporal.Now shows the virtual time', async (t) => {
  const { Now } = Temporal;
  const actions = assign({ at: () => Temporal.Now.instant().epochMilliseconds });
  const { advance, read } = single(createMachine({ context: {}, after: { 5: { actions } } }));
  await advance(5);
  t.equal((await read()).at, 1_900_000_000_005);
  t.equal(Temporal.Now, Now);
});

test('testSystem: systems repeat exactly, and change nothing outside', async (t) => {
  const sample = assign(() => ({ at: new Date(), n: Math.random(), id: crypto.randomUUID() }));
  const machine = createMachine({ context: {}, on: { sample: { actions: sample } } });
  const before = [Date, Math.random, crypto.randomUUID, performance.now];
  const [first, second] = [single(machine), single(machine)];
  await first.advance(5);
  await Promise.all([first, second].map(({ a }) => a.send({ type: 'sample' })));
  const context = await second.read();
  t.equal(context.at.getTime(), 1_900_000_000_000);
  t.same(await first.read(), { ...context, at: new Date(1_900_000_000_005) });
  t.ok(
    [Date, Math.random, crypto.randomUUID, performance.now].every((it, at) => it === before[at]),
  );
});

test("testSystem: a fake clock's dates are plain data, unlike other subclasses", async (t) => {
  class ZonedDate extends Date {}
  class FakeDate extends Date {
    static override now = () => 0;
  }
  const keep = assign(({ event }) => ({ at: event['at'] }));
  const { a, read } = single(createMachine({ context: {}, on: { set: { actions: keep } } }));
  await a.send({ type: 'set', at: new FakeDate(7) });
  t.same(await read(), { at: new Date(7) });
  await t.rejects(a.send({ type: 'set', at: new ZonedDate(7) }), /an instance of ZonedDate/);
});
