/** Short stories for the four guarantees of a deploy. `histories/` generates longer ones. */
import { test } from 'tap';
import { clientAddress } from '../../../actors/client-address.js';
import { instanceRef, type Migrate } from '../../../src/entry/durable.js';
import {
  deploy,
  fail,
  GO,
  KEEP,
  LEASE_MS,
  note,
  notesOf,
  outcomeOf,
  ROLLBACK_MS,
  storedView,
  touch,
  type Untyped,
  untyped,
} from './fixtures.js';
import { Operator } from './histories/operator.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

const { and, or, assign, createMachine, fromCallback, raise, sendTo } = untyped;

const CALLER = clientAddress('caller', 'web');
const NOTED = { actions: note };
const REMIND = { type: 'remind' };
const LATER_MS = 3 * ROLLBACK_MS;
const DAY_MS = 86_400_000;
const SENDS = {
  later: { actions: raise(REMIND, { delay: LATER_MS }) },
  tell: { actions: sendTo(instanceRef('m', '2'), REMIND) },
  tellLater: { actions: sendTo(instanceRef('m', '2'), REMIND, { delay: LATER_MS }) },
};

const chart = (a: object, rest = {}) =>
  createMachine({ id: 'm', initial: 'a', on: SENDS, states: { a, b: {} }, ...rest });
const IGNORES = chart({});
const HANDLES = chart({ on: { remind: NOTED } });
const noting = (text: string) => ({
  actions: assign({ notes: ({ context }: Untyped) => [...(context.notes ?? []), text] }),
});

/** A store with the instances `1` and `2`, and one worker. */
async function serving(machine: Untyped, options = {}) {
  const cluster = new TestCluster();
  cluster.sweeps = true;
  const old = await deploy(cluster, machine, options);
  for (const id of ['1', '2']) await old.create(id);
  const operator = new Operator(cluster);
  const statuses = async () => (await operator.list()).map(({ status }) => status);
  return { cluster, old, operator, statuses };
}

/** Replaces the only process, and waits for any rollback and for the sweep. */
async function replace(cluster: TestCluster, old: TestProcess, machine: Untyped, options = {}) {
  old.kill();
  const next = await deploy(cluster, machine, options);
  await cluster.advance(ROLLBACK_MS + 2 * LEASE_MS);
  return next;
}

test('an old worker keeps a new delayed event during a second rollout', async (t) => {
  const { cluster, old, statuses } = await serving(IGNORES);
  const first = await deploy(cluster, HANDLES, {}, CALLER);
  await first.get('1').send({ type: 'later' });
  first.kill();
  await cluster.advance(ROLLBACK_MS);
  await touch(old);
  const second = await deploy(cluster, HANDLES, {}, CALLER);
  await cluster.advance(LATER_MS);
  t.same(await statuses(), ['set-aside', 'active']);
  t.same((await second.get('1').retry()).context.notes, ['remind']);
});

test('a deploy that drops a handler keeps the events of the earlier code', async (t) => {
  const refusing = { remind: { ...NOTED, guard: () => false } };
  for (const on of [{}, refusing, { remind: {} }, { '*': NOTED }]) {
    const { cluster, old, operator, statuses } = await serving(HANDLES);
    for (const type of ['later', 'tellLater']) await old.get('1').send({ type });
    await replace(cluster, old, chart({}, { on: { ...SENDS, ...on } }));
    await cluster.advance(LATER_MS);
    t.same(await statuses(), ['set-aside', 'retrying'], Object.keys(on).join());
    const metrics = { durable_set_aside_instances: 1, durable_retrying_instances: 1 };
    t.hasStrict(await operator.metrics(), metrics);
    t.equal((await operator.check({ machines: { m: IGNORES } })).broken, 1);
    t.equal((await operator.check({ machines: { m: HANDLES } })).broken, 0);
  }
});

test('an edit that makes a handler reject or miss an event keeps that event', async (t) => {
  const guards = { isSmall: (_: unknown, { max }: Untyped) => 50 < max };
  const below = (max: number) => ({ ...NOTED, guard: { type: 'isSmall', params: { max } } });
  const inline = (accepts: boolean) => ({ ...NOTED, guard: () => accepts });
  const machineOf = (outer: unknown, inner?: object) =>
    chart({ on: { remind: inner } }, { on: { ...SENDS, remind: outer } }).provide({ guards });
  const handling = (outer: unknown) => machineOf(outer, []);
  const edits = {
    'other parameters': [handling(below(100)), handling(below(10)), 'kept'],
    'an empty handler in a child state': [handling(NOTED), machineOf(NOTED, {}), 'kept'],
    'one guard fewer': [handling([inline(false), inline(true)]), handling(inline(false)), 'kept'],
    'one guard more': [handling(below(10)), handling([inline(false), below(10)]), 'passed'],
    'a guard with a fallback': [handling(NOTED), handling([inline(false), NOTED]), 'passed'],
    'an empty handler removed': [handling({}), IGNORES, 'passed'],
  };
  for (const [name, [before, after, outcome]] of Object.entries(edits)) {
    const { cluster, old, statuses } = await serving(before);
    for (const type of ['later', 'tellLater']) await old.get('1').send({ type });
    await replace(cluster, old, after);
    await cluster.advance(LATER_MS);
    const wanted = outcome === 'kept' ? ['set-aside', 'retrying'] : ['active', 'active'];
    t.same(await statuses(), wanted, name);
  }
});

test('the check predicts each blocked recipient, and the error names the cause', async (t) => {
  const no = () => false;
  const guards = { yes: () => true, no, never: no };
  const on = (guard: unknown) => ({ on: { remind: { ...NOTED, guard } } });
  const inA = (guard: unknown, more = {}) => chart(on(guard)).provide({ guards: more });
  const inRoot = (more: object, a = {}) => chart(a, { on: { ...SENDS, ...more } });
  const inC = (guard: unknown) => chart({}, { initial: 'c', states: { c: on(guard) } });
  const GUARD = 'guards have changed';
  const computed = { type: 'no', params: no };
  const inList = (...all: unknown[]) =>
    chart({ on: { remind: all.map((it) => on(it).on.remind) } });
  const inLater = (guard: unknown) => {
    const c = { initial: 'd', states: { d: on(guard) } };
    return chart(
      {},
      { states: { a: { after: { [LATER_MS - 500]: 'b' } }, b: { always: 'c' }, c } },
    );
  };
  const edits = {
    'computed params in another position': [inList(computed), inList('never', computed)],
    'computed params in the parent': [inA(and([computed])), inRoot(on(and([computed])).on)],
    'an inline operand in another position': [inList(and([no])), inList('no', and([no])), GUARD],
    'a renamed guard in a later state': [inLater('no'), inLater('never'), GUARD],
    'a looser guard in a later state': [inLater('no'), inLater('yes')],
    'another build': [inA({ type: 'no', params: no }), inA({ type: 'no', params: () => false })],
    'another notation': [inA('no'), inA({ type: 'no' })],
    'moved to the parent': [inA('no'), inRoot(on('no').on)],
    'a renamed state': [inA(no), inC(no)],
    'a renamed state and a stricter guard': [inA('yes'), inC('no'), GUARD],
    'a renamed guard': [inA('no'), inA('never'), GUARD],
    'one operand more': [inA(and(['yes'])), inA(and(['yes', 'no'])), GUARD],
    'another operator': [inA(or(['yes', 'no'])), inA(and(['yes', 'no'])), GUARD],
    'an operand in setup': [inA('x', { x: and(['yes']) }), inA('x', { x: and(['no']) }), GUARD],
    'a wildcard and a stricter guard': [inA('yes'), inRoot({ '*': NOTED }, on('no')), GUARD],
    'another order': [
      inRoot({ remind: [NOTED, {}] }),
      inRoot({ remind: [{}, NOTED] }),
      'overridden',
    ],
    'no handler': [HANDLES, IGNORES, 'removed'],
  };
  const migrate = { m: (({ context }) => ({ value: 'c', context })) as Migrate };
  for (const [name, [before, after, cause]] of Object.entries(edits)) {
    const machinesOf = (it: Untyped) => ({ m: it.provide({ guards }), sender: IGNORES });
    const { cluster, old, operator } = await serving(before, { machines: machinesOf(before) });
    await (await old.create('1', undefined, 'sender')).send({ type: 'tellLater' });
    const machines = machinesOf(after);
    const report = await operator.check({ machines: { m: machines.m }, migrate });
    t.match(report, { broken: cause ? 1 : 0, text: cause ?? 'break 0' }, name);
    const next = await replace(cluster, old, after, { machines, migrate });
    await cluster.advance(LATER_MS);
    t.match(
      await next
        .get('2')
        .send(GO)
        .then(() => 'works', String),
      cause ?? 'works',
      name,
    );
  }
});

test('the check predicts a delayed message that would create and block its recipient', async (t) => {
  const actions = sendTo(instanceRef('m', 'new', { create: true }), REMIND, { delay: LATER_MS });
  const { operator } = await serving(chart({ entry: actions, on: { remind: NOTED } }));
  t.match(await operator.check({ machines: { m: IGNORES } }), { broken: 1, text: /^m\/new would/ });
});

test('renaming a state keeps no event that both releases ignore', async (t) => {
  const machineOf = (name: string, b = {}) =>
    chart({}, { states: { a: {}, b, [name]: { on: { remind: NOTED } } } });
  const { cluster, old, statuses } = await serving(machineOf('open'), KEEP);
  for (const type of ['later', 'tellLater']) await old.get('1').send({ type });
  await replace(cluster, old, machineOf('unpaid'), KEEP);
  (await deploy(cluster, machineOf('unpaid', { on: { go: NOTED } }), KEEP, CALLER)).kill();
  await cluster.advance(LATER_MS);
  t.same(await statuses(), ['active', 'active']);
});

test('a service without the machine loses no new message after a rollback', async (t) => {
  const { cluster, statuses } = await serving(IGNORES);
  (await deploy(cluster, HANDLES, {}, CALLER)).kill();
  await cluster.advance(ROLLBACK_MS + LEASE_MS);
  const service = await deploy(cluster, IGNORES, { machines: { service: IGNORES } }, 'service');
  await (await service.create('1', undefined, 'service')).send({ type: 'tell' });
  await cluster.advance(LEASE_MS);
  t.same(await statuses(), ['active', 'retrying']);
});

test('a delayed message survives a rollback from a deploy without a stored shape', async (t) => {
  const { cluster, statuses } = await serving(IGNORES);
  cluster.limits = { 'durable.shapeChars': 1 };
  const next = await deploy(cluster, HANDLES, {}, CALLER);
  await next.get('1').send({ type: 'tellLater' });
  next.kill();
  await cluster.advance(LATER_MS + LEASE_MS);
  t.same(await statuses(), ['active', 'retrying']);
});

test('an old worker leaves a message for a state that only the sender would enter', async (t) => {
  const x = { on: { remind: NOTED } };
  const toX: Migrate = ({ context }) => ({ value: 'x', context });
  for (const [machine, options] of [
    [chart({ initial: 'x', states: { x } }), {}],
    [chart({}, { initial: 'x', states: { x } }), { migrate: { m: toX } }],
  ]) {
    const { cluster } = await serving(IGNORES);
    const next = await deploy(cluster, machine, options, CALLER);
    await next.get('1').send({ type: 'tell' });
    await cluster.advance(LEASE_MS);
    t.same(await notesOf(next, '2'), ['remind']);
  }
});

test('a message to the child of another instance is kept like any other', async (t) => {
  const machineOf = (child: object) => {
    const toChild = sendTo(({ event }: Untyped) => event.child, REMIND, { delay: LATER_MS });
    const introduce = sendTo(instanceRef('m', '1'), ({ self }: Untyped) => {
      return { type: 'meet', child: self.getSnapshot().children.child };
    });
    const on = { go: { actions: introduce }, meet: { actions: toChild } };
    return chart({}, { on, invoke: { id: 'child', src: createMachine({ on: child }) } });
  };
  for (const [before, status] of [
    [{ remind: NOTED }, 'retrying'],
    [{ other: NOTED }, 'active'],
  ] as const) {
    const { cluster, old, statuses } = await serving(machineOf(before));
    await old.get('2').send(GO);
    await cluster.advance(LEASE_MS);
    await replace(cluster, old, machineOf({}));
    await cluster.advance(LATER_MS);
    t.same(await statuses(), ['active', status]);
  }
});

test('a message that a deploy cannot decode suspends its recipient, and can be skipped', async (t) => {
  const tellLater = { actions: sendTo(instanceRef('m', '2'), { ...REMIND, fail }) };
  const machine = chart({ on: { tellLater } });
  const { cluster } = await serving(machine, { maxAttempts: 1 });
  const sender = await deploy(cluster, machine, { constants: { fail } }, CALLER);
  await sender.get('1').send({ type: 'tellLater' });
  await cluster.advance(LEASE_MS);
  t.match(await sender.get('2').suspension(), /failed to handle a message/);
  t.equal(await outcomeOf(sender.get('2').skip()), 'ok');
});

test('a longer delay holds before the sweep, even for a timer whose step has failed', async (t) => {
  for (const actions of [[], [assign(() => JSON.parse('a bug'))]]) {
    const { cluster, old } = await serving(chart({ after: { 1000: { target: 'b', actions } } }));
    if (actions.length > 0) await cluster.advance(1_000);
    old.kill();
    const fixed = { target: 'b', actions: actions.map(() => assign({})) };
    const next = await deploy(cluster, chart({ after: { [DAY_MS]: fixed } }));
    await cluster.advance(3 * LEASE_MS);
    t.equal((await next.get('1').send(GO)).value, 'a');
    t.match(await next.get('1').timers(), [{ delayMs: DAY_MS }]);
  }
});

test('a timer that has fired does not fire again after its numbers or ids change', async (t) => {
  const after = (first: number, second: number) => {
    return { after: { [first]: noting('first'), [second]: noting('second') } };
  };
  for (const edit of [after(700, 2 * DAY_MS), { ...after(500, DAY_MS), id: 'other' }]) {
    const { cluster, old } = await serving(chart(after(500, DAY_MS)));
    await cluster.advance(1_000);
    const next = await replace(cluster, old, chart(edit));
    t.same([await notesOf(next), (await next.get('1').timers()).length], [['first'], 1]);
  }
});

test('a timer that passes another one is refused, until a deploy has named both', async (t) => {
  const actions = { remind: noting('remind').actions, fee: noting('fee').actions };
  const bill = (ms: number, { remind, fee }: Untyped = actions) =>
    chart({ after: { [ms]: { actions: remind }, [2 * LATER_MS]: { actions: fee } } }).provide({
      actions,
    });
  const { cluster, old, operator } = await serving(bill(500));
  await cluster.advance(1_000);
  const report = await operator.check({ machines: { m: bill(2 * LATER_MS + 1) } });
  t.match(report, { broken: 2, text: /ambiguous .* its own named action/ });
  const names = { remind: 'remind', fee: 'fee' };
  const named = await replace(cluster, old, bill(500, names));
  const moved = await replace(cluster, named, bill(2 * LATER_MS + 1, names));
  await cluster.advance(2 * LATER_MS);
  t.same(await notesOf(moved), ['remind', 'fee']);
});

const mailing = (ms: number, params: string, rest = {}) =>
  chart({ after: { [ms]: { actions: { type: 'mail', params } } } }, rest).provide({
    actions: { mail: note },
  });

test('an idle instance accepts a new number after an earlier edit of its timer', async (t) => {
  const { cluster, old, operator } = await serving(mailing(500, 'first'));
  await cluster.advance(1_000);
  await replace(cluster, old, mailing(500, 'second'));
  t.equal((await operator.check({ machines: { m: mailing(700, 'second') } })).broken, 0);
});

test("processes that differ in a timer's params still sweep", async (t) => {
  const { cluster, old, operator } = await serving(IGNORES);
  await deploy(cluster, mailing(DAY_MS, 'host 1', { version: '2' }), KEEP);
  await replace(cluster, old, mailing(DAY_MS, 'host 2', { version: '2' }), KEEP);
  const machines = { m: mailing(DAY_MS, '', { version: '2' }) };
  t.equal((await operator.check({ machines, migrate: { m: fail } })).broken, 0);
  t.same(cluster.errors, []);
});

test('a timer that a rollback has removed fires again only after a new entry', async (t) => {
  const on = { stay: '.x', again: { target: 'a', reenter: true }, leave: 'b' };
  const machineOf = (a: object) => {
    const states = { a: { initial: 'x', states: { x: {} }, on, ...a }, b: { always: 'a' } };
    return chart({}, { states });
  };
  for (const [type, fired] of Object.entries({ stay: 1, again: 2, leave: 2 })) {
    const timed = machineOf({ after: { 500: noting('fired') } });
    const { cluster, old } = await serving(timed);
    await cluster.advance(1_000);
    const plain = await replace(cluster, old, machineOf({}));
    await plain.get('1').send({ type });
    t.equal((await notesOf(await replace(cluster, plain, timed))).length, fired, type);
  }
});

test('a process that only connects or reads changes no instance', async (t) => {
  const migrate = { m: ((it) => ({ ...it, context: { notes: ['migrated'] } })) as Migrate };
  const always = { always: { target: 'b', actions: () => t.fail('a plain action has run') } };
  for (const [a, leaseMs] of [
    [{}, LEASE_MS],
    [always, LEASE_MS],
    [{}, LEASE_MS / 10],
  ] as const) {
    const { cluster, old } = await serving(chart({}, { version: '1' }));
    const before = storedView(cluster).version;
    const next = await deploy(cluster, chart(a, { version: '2' }), { migrate, leaseMs });
    await cluster.advance(2 * LEASE_MS);
    t.same(await notesOf(next), ['migrated']);
    await Promise.all([next.create('1'), next.get('1').timers(), next.get('1').waitFor(Boolean)]);
    t.equal(storedView(cluster).version, before);
    t.equal(await outcomeOf(old.get('1').send(GO)), 'ok');
  }
});

test('an outage does not count as the absence of the old processes', async (t) => {
  const { cluster, old } = await serving(chart({}, { version: '1' }));
  old.disconnect();
  await deploy(cluster, chart({}, { version: '2' }), KEEP);
  const before = storedView(cluster).version;
  cluster.stall(2 * LEASE_MS);
  await cluster.advance(LEASE_MS / 2);
  old.reconnect();
  await cluster.advance(2 * LEASE_MS);
  t.equal(storedView(cluster).version, before);
});

test('a new worker does not join the sweep of the deploy before it', async (t) => {
  const after = { [DAY_MS]: 'b' };
  const { cluster, old } = await serving(IGNORES);
  old.kill();
  const caller = await deploy(cluster, chart({ after }), {}, CALLER);
  await deploy(cluster, chart({ after, on: { go: NOTED } }));
  await cluster.advance(3 * LEASE_MS);
  t.equal(await outcomeOf(caller.get('1').send(GO)), 'ok');
});

test('a message that its sender ignores waits for no other deploy', async (t) => {
  const guarded = chart({ on: { remind: { ...NOTED, guard: () => false } } });
  for (const machine of [IGNORES, guarded]) {
    const { cluster, old } = await serving(machine);
    const canary = await deploy(cluster, chart({ on: { remind: NOTED, go: {} } }), {}, CALLER);
    for (const waitMs of [LEASE_MS, ROLLBACK_MS, LEASE_MS]) {
      await old.get('1').send({ type: 'tell' });
      await cluster.advance(waitMs);
      t.equal(await outcomeOf(old.get('2').send(GO)), 'ok');
      canary.kill();
    }
  }
});

test('a rollback refuses no instance that the later deploy has not written', async (t) => {
  const { cluster, old } = await serving(chart({}, { version: '1' }));
  const current = await replace(cluster, old, chart({}, { version: '2' }));
  cluster.limits = { 'durable.shapeChars': 1 };
  (await deploy(cluster, chart({}, { version: '3' }), KEEP, CALLER)).kill();
  await cluster.advance(ROLLBACK_MS + 2 * LEASE_MS);
  t.equal(
    await outcomeOf((await deploy(cluster, chart({}, { version: '2' }))).get('1').send(GO)),
    'ok',
  );
  t.equal((await current.count()).suspended, 0);
});

test('a rollback suspends the instances that the later deploy has migrated', async (t) => {
  const machine = chart({}, { version: '1' });
  const { cluster, operator, statuses } = await serving(machine);
  const next = await deploy(cluster, chart({}, { version: '2' }), KEEP, CALLER);
  await touch(next);
  next.kill();
  t.equal((await operator.check({ machines: { m: machine } })).broken, 1);
  await cluster.advance(ROLLBACK_MS + 2 * LEASE_MS);
  t.same(await statuses(), ['suspended', 'active']);
});

test('the check names a rollback to an earlier structure or version', async (t) => {
  const release = (version: string, a = {}) => chart(a, { version });
  const { cluster, operator } = await serving(release('2'));
  await deploy(cluster, release('2', { after: { 1: 'b' } }));
  await deploy(cluster, release('3'));
  const edit = { on: { go: {} } };
  const isRollback = async (m: Untyped) =>
    (await operator.check({ machines: { m } })).text.includes('this is a rollback');
  const earlier = [release('2'), release('2', edit), release('1')];
  for (const it of earlier) t.ok(await isRollback(it));
  for (const it of [release('3'), release('3', edit), release('4')]) t.notOk(await isRollback(it));
});

test('two regions that invoke different callbacks under one id run both after a restart', async (t) => {
  const region = (src: string) => ({ invoke: { id: 'feed', src }, on: { [src]: NOTED } });
  const feed = (type: string) => fromCallback(({ sendBack }: Untyped) => sendBack({ type }));
  const machine = createMachine(
    { type: 'parallel', states: { a: region('price'), b: region('stock') } },
    { actors: { price: feed('price'), stock: feed('stock') } },
  );
  const { cluster, old } = await serving(machine);
  await cluster.advance();
  t.same(await notesOf(await replace(cluster, old, machine)), ['price', 'stock', 'price', 'stock']);
});
