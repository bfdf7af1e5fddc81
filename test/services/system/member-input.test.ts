/** Members that are created with an input: calls, messages, restarts, deploys and upgrades. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { type Test, test } from 'tap';
import { StateLoader } from '../../../src/services/system/deploys/state-loader.js';
import { defineSystem, member, sender } from '../../../src/services/system/index.js';
import { encodeMessage } from '../../../src/services/system/messaging/messages.js';
import { liveRows } from '../../../src/services/system/storage/rows.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { call, familyOf, x } from './test-family.js';
import { TestHost } from './test-host.js';

const order = x.createMachine({
  context: ({ input }: any) => ({ name: input.name.trim(), tags: input.tags }),
  initial: 'open',
  states: {
    open: {
      on: {
        name: { actions: x.sendTo(sender, ({ context }: any) => ({ type: context.name })) },
        tag: { actions: ({ context }: any) => context.tags.push('new') },
        break: 'broken',
        end: 'done',
      },
    },
    broken: { after: { 1: { actions: () => JSON.parse('{') } } },
    done: { type: 'final' },
  },
});
const targetOf = ({ event }: any) => member('order', 'A', { create: event.create });
const shop = x.createMachine({
  context: { target: undefined },
  on: {
    now: { actions: x.sendTo(targetOf, { type: 'open' }) },
    later: { actions: x.sendTo(targetOf, { type: 'open' }, { delay: 10 }) },
    keep: { actions: x.assign({ target: targetOf }) },
    pass: { actions: x.emit((args: any) => ({ type: 'passed', target: targetOf(args) })) },
    use: { actions: x.sendTo(({ context }: any) => context.target, { type: 'open' }) },
  },
});
const named = (name: unknown) => ({ input: { name, tags: [] } });

function setUp(t: Test, family: object = {}, lossy = false) {
  const system: any = testSystem(
    defineSystem({
      actors: { shop: { machine: shop, persist: true } },
      families: { order: { machine: order, persist: true, ...named('default'), ...family } },
      lossy,
    }),
  );
  t.capture(console, 'error');
  const a = system.families.order.get('A');
  return { system, a, nameOf: async () => (await a.getSnapshot())?.context.name };
}

const WAYS: Record<string, (system: any, a: any, create: any) => Promise<unknown>> = {
  create: (_, a, create) => a.create(create),
  send: (_, a, create) => a.send({ type: 'open' }, { create }),
  ask: (_, a, create) => a.ask({ type: 'name' }, { create }),
  message: (system, _, create) => system.actors.shop.send({ type: 'now', create }),
  'a delayed message': async (system, _, create) => {
    await system.actors.shop.send({ type: 'later', create });
    await system.restart('shop');
    await system.advance(10);
  },
  'a stored reference': async (system, _, create) => {
    await system.actors.shop.send({ type: 'keep', create });
    await system.restart('shop');
    await system.actors.shop.send({ type: 'use' });
  },
};

for (const [way, create] of Object.entries(WAYS)) {
  test(`input: ${way} gives it only to a new member, instead of the family's`, async (t) => {
    const { system, a, nameOf } = setUp(t);
    await create(system, a, named('ann'));
    await system.restart('order');
    await create(system, a, named('bob'));
    t.equal(await nameOf(), 'ann');
    await system.families.order.remove('A');
    await create(system, a, {});
    t.equal(await nameOf(), 'default');
  });
}

test('input: create says whether it has created the member, and a key keeps that', async (t) => {
  const { system, a, nameOf } = setUp(t);
  const create = async (idempotencyKey?: string) => {
    return (await a.create({ ...named('ann'), idempotencyKey })).created;
  };
  t.same(await Promise.all([create('first'), create('second'), create()]), [true, false, false]);
  await a.send({ type: 'end' });
  t.equal(await create(), false, 'a finished member exists');
  await system.families.order.remove('A');
  await system.restart('order');
  t.same([await create('first'), await create('second'), await nameOf()], [true, false, undefined]);
  await t.rejects(a.create({ ...named('bob'), idempotencyKey: 'first' }), { code: 'USAGE' });
});

test('input: if the creation throws, a call rejects, and a message is a dead letter', async (t) => {
  const { system, a, nameOf } = setUp(t);
  const failed = { code: 'STEP_FAILED', reason: 'threw', message: /trim is not a function/ };
  await t.rejects(a.create({ ...named(1), idempotencyKey: 'a' }), failed);
  await t.rejects(a.send({ type: 'open' }, { create: named(1) }), failed);
  const sent = system.actors.shop.send({ type: 'now', create: named(1) });
  await t.rejects(sent, /no caller got the error/);
  await system.restart('order');
  const [letter] = await system.deadLetters.list();
  t.has(letter, { receiver: 'order#A', event: { type: 'open' }, ...named(1) });
  await t.rejects(system.deadLetters.retry(letter.id), { message: failed.message });
  t.equal(await nameOf(), undefined);
  t.same(await a.create({ ...named('ann'), idempotencyKey: 'a' }), { created: true });
});

test('input: the retry of a dead letter creates the member with it', async (t) => {
  const { system, nameOf } = setUp(t, { membersMax: 1 });
  await system.families.order.get('B').create();
  await system.actors.shop.send({ type: 'now', create: named('ann') });
  await system.families.order.remove('B');
  await system.deadLetters.retry((await system.deadLetters.list())[0].id);
  t.equal(await nameOf(), 'ann');
});

test('input: member() with create: false creates no member', async (t) => {
  const { system, nameOf } = setUp(t);
  await system.actors.shop.send({ type: 'now', create: false });
  t.equal(await nameOf(), undefined);
  t.equal((await system.deadLetters.list())[0].error.code, 'NOT_FOUND');
});

test('input: bad options are refused', async (t) => {
  const { system, a } = setUp(t);
  const refused = (message: RegExp) => ({ code: 'USAGE', message });
  const open = { type: 'open' };
  await t.rejects(a.create({ name: 'ann' }), refused(/has no option 'name'/));
  await t.rejects(a.create({ input: () => {} }), refused(/with its input.*plain data/));
  await t.rejects(a.send(open, { create: { inputs: 1 } }), refused(/did you mean 'input'/));
  await t.rejects(a.send(open, { create: 'yes' }), refused(/true, false or \{ input \}/));
  await t.rejects(system.actors.shop.send(open, { create: named('') }), refused(/not a member/));
  t.throws(() => member('order', 'A', named('') as any), refused(/has no option 'input'/));
});

const creation = (input: unknown) => {
  return call('a', { type: 'open' }, 'awaited', { mayCreate: true, input });
};

test('input: without persist, a crashed member starts afresh with its unchanged input', async (t) => {
  const host = familyOf([], { machine: order, persist: false, ...named('default') });
  host.receive(creation(named('ann').input), call('a', { type: 'tag' }));
  host.receive(call('a', { type: 'break' })).now += 1000;
  host.turn().receive(call('a', { type: 'open' }));
  t.has(host.published.at(-1), { value: 'open', context: { name: 'ann', tags: [] } });
});

test("input: each deploy computes a new field from the member's own input", async (t) => {
  const host = familyOf([], { machine: order, ...named('default') });
  host.receive(creation(named('ann').input), call('a', { type: 'tag' })).settle();
  const restarted = familyOf(host.records, { machine: order, ...named('default') });
  restarted.receive(call('a', { type: 'tag' })).settle();
  let record = liveRows('me', restarted.records).get('me#a') as Uint8Array;
  const deploy = (added: (input: any) => object, more: object = {}) => {
    const context = ({ input }: any) => ({ name: '', tags: [], ...added(input) });
    const machine = x.createMachine({ ...order.config, context, version: `${record.length}` });
    const spec = { machine, persist: true, ...named('default'), ...more };
    const loaded: any = new StateLoader(spec, { isDeploy: true, unixMs: () => 0 }).load(
      'me#a',
      record,
    );
    record = loaded.record;
    return loaded.state.snapshot.context;
  };
  const stored = { name: 'ann', tags: ['new', 'new'] };
  t.same(
    deploy((input) => ({ first: input })),
    { ...stored, first: named('ann').input },
  );
  const migrate = ({ value, context }: any) => ({ value, context });
  t.has(
    deploy(({ name }) => ({ first: 0, second: name }), { migrate }),
    { second: 'ann' },
  );
  t.has(
    deploy(({ name }) => ({ first: 0, second: 0, third: name }), { migrate }),
    { third: 'ann' },
  );
});

test('input: below cluster version 8, nothing sends or stores one', async (t) => {
  let version = 7;
  const cluster = { clusterVersion: () => version };
  const refusal = /create\(\) and the option 'create: \{ input \}' need cluster version 8/;
  t.throws(() => encodeMessage('create', { type: 'create' }, undefined, cluster), refusal);
  const names = { actors: new Set(['me']), families: new Set(['order']), server: '' };
  const options = { cluster, names: { ...names, partitionOf: () => 'order' } };
  for (const type of ['now', 'later', 'keep', 'pass']) {
    const host = new TestHost({ machine: shop, persist: true }, [], options as any);
    version = 7;
    host.turn({ type, create: true }, { type, create: named('ann') });
    version = 8;
    host.turn({ type, create: named('ann') });
    t.match(host.exceptions, [{ message: refusal }], type);
  }
});
