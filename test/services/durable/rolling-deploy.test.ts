/** Processes of an earlier deploy never undo or misapply the changes of a later deploy. */
// biome-ignore-all lint/suspicious/noExplicitAny: these machines are written as in JavaScript.
import { test } from 'tap';
import * as xstate from 'xstate';
import { clientAddress } from '../../../actors/client-address.js';
import { ANNOUNCE, READ, shardOf } from '../../../actors/durable/protocol.js';
import { instanceRef, type Migrate } from '../../../src/entry/durable.js';
import { dryRun } from '../../../src/services/durable/api/queries.js';
import { readerOf } from '../../../src/services/durable/host/calls.js';
import { settingsOf } from '../../../src/services/durable/options.js';
import { headerOf } from '../../../src/services/durable/record/header.js';
import { shapeOf } from '../../../src/services/durable/xstate/shape.js';
import { loseRequests, touch } from './fixtures.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

const { assign, createMachine, fromCallback, fromPromise, raise, sendTo } = xstate as any;

const LEASE_MS = 5_000;
const ROLLBACK_MS = 8 * LEASE_MS;
const CALLER = clientAddress('caller', 'test');
const OUTDATED = { code: 'INCOMPATIBLE', message: /a later deploy has changed/ };
const DEPOSIT = { type: 'deposit', euros: 10 };
const KEEP = { migrate: { m: ((it) => it) as Migrate } };

const toCents: Migrate = ({ version, value, context }) =>
  version === '1' ? { value, context: { ...context, balance: 100 * context.balance } } : undefined;
const CENTS = { migrate: { m: toCents } };

function account(version: string | undefined, unit = 1, on = {}, rest = {}) {
  const balance = ({ context, event }: any) => context.balance + unit * event.euros;
  const deposit = { actions: assign({ balance }) };
  const context = { balance: 0, refunds: 0 };
  return createMachine({ version, context, on: { deposit, ...on }, ...rest });
}

const REFUNDS = { refund: { actions: assign({ refunds: (it: any) => it.context.refunds + 1 }) } };
const [plain, refunding] = [account(undefined), account(undefined, 1, REFUNDS)];
const recipient = ({ event }: any) => instanceRef('m', event.to, { create: true });
const shop = createMachine({ on: { cancel: { actions: sendTo(recipient, { type: 'refund' }) } } });

function offer(open: object, rest = {}) {
  const states = { open: { on: { accept: 'taken' }, ...open }, taken: {}, expired: {}, ...rest };
  return createMachine({ initial: 'open', states });
}

/** Starts a process, and waits until it has announced its deploy, as `startDurable` does. */
async function deploy(cluster: TestCluster, ...given: Parameters<TestCluster['start']>) {
  const process = cluster.start(...given);
  await cluster.advance();
  return process;
}

/** Sends a refund from a process that does not have the recipient's machine. */
async function refund(cluster: TestCluster, to: string): Promise<void> {
  const process = cluster.start(shop, { machines: { shop } }, CALLER);
  await (await process.create(to, undefined, 'shop')).send({ type: 'cancel', to });
  await process.close();
}

function storedOf(cluster: TestCluster, id: string) {
  const key = `m/${id}`;
  const view = cluster.store.ask(shardOf(key, cluster.store.shards), READ, { host: '', key });
  return { ...view, ...headerOf(view.record) };
}

test('an old process cannot add euros to cents, even after a restart or a shard move', async (t) => {
  const cluster = new TestCluster();
  const old = await deploy(cluster, account('1'));
  for (const id of ['touched', 'untouched']) await (await old.create(id)).send(DEPOSIT);
  const next = await deploy(cluster, account('2', 100), CENTS);
  await next.get('touched').getSnapshot();
  cluster.store.move(0);
  for (const process of [old, cluster.start(account('1'))]) {
    await t.rejects(process.get('touched').send(DEPOSIT), OUTDATED);
    await process.get('untouched').send(DEPOSIT);
    await (await process.create('new')).send(DEPOSIT);
    await t.rejects(process.get('touched').getSnapshot(), OUTDATED);
    await t.rejects(process.get('touched').waitFor(Boolean), OUTDATED);
  }
  await cluster.advance(2 * ROLLBACK_MS);
  await t.rejects(old.get('touched').send(DEPOSIT), OUTDATED, 'the new process is still running');
  t.equal((await next.get('touched').send(DEPOSIT)).context.balance, 2_000);
  t.equal((await next.get('untouched').getSnapshot()).context.balance, 3_000);
  t.equal((await next.get('new').getSnapshot()).context.balance, 2_000);
  await t.resolves(old.get('untouched').delete());
  t.same(cluster.errors, []);
});

test('a failed deploy that has written nothing holds nothing back', async (t) => {
  const cluster = new TestCluster(2);
  cluster.sweeps = true;
  const old = await deploy(cluster, offer({ after: { 3000: 'expired' } }));
  const [expiring, accepted] = [await old.create('1'), await old.create('2')];
  const edited = createMachine({ version: '2', initial: 'other', states: { other: {} } });
  (await deploy(cluster, edited, KEEP, CALLER)).kill();
  t.equal((await accepted.send({ type: 'accept' })).value, 'taken');
  await old.create('3');
  await cluster.advance(3_000);
  t.equal((await expiring.getSnapshot()).value, 'expired');
  t.same([(await old.count()).states, cluster.errors], [{ taken: 1, expired: 2 }, []]);
});

test('a deploy that a later one has replaced keeps its instances from an earlier one', async (t) => {
  const cluster = new TestCluster();
  const old = await deploy(cluster, offer({}));
  const timed = { after: { [10 * ROLLBACK_MS]: 'expired' } };
  const second = await deploy(cluster, offer(timed));
  await second.create('1');
  second.kill();
  await deploy(cluster, offer(timed, { other: {} }));
  await cluster.advance(2 * ROLLBACK_MS);
  await t.rejects(old.get('1').send({ type: 'accept' }), OUTDATED);
});

test('the instances of a withdrawn deploy return to the latest deploy, and to no other', async (t) => {
  const cluster = new TestCluster();
  const first = await deploy(cluster, account('1'));
  const second = await deploy(cluster, account('2', 100));
  const third = await deploy(cluster, account('2', 100, REFUNDS));
  await third.create('1');
  third.kill();
  await cluster.advance(2 * ROLLBACK_MS);
  await t.rejects(first.get('1').send(DEPOSIT), OUTDATED);
  await t.resolves(second.get('1').send(DEPOSIT));
});

test('a message for a live deploy is not taken for one that a rollback has left', async (t) => {
  const cluster = new TestCluster();
  const ref = await (await deploy(cluster, plain)).create('1');
  (await deploy(cluster, refunding)).kill();
  const latest = await deploy(cluster, account(undefined, 1, { ...REFUNDS, note: {} }), {}, CALLER);
  await cluster.advance(2 * ROLLBACK_MS);
  await refund(cluster, '1');
  await cluster.advance(2_000);
  await ref.skip();
  t.equal((await latest.get('1').getSnapshot()).context.refunds, 1);
});

/** Stores a deploy under its id of cluster version 4. */
function announceAsEarlier({ store }: TestCluster, m: any, hasMigrate = false): void {
  const definition = settingsOf({ machines: { m } }).definitions.get('m');
  const { earlierId: id, encoded: shape } = shapeOf(definition as any);
  const given = { machine: 'm', id, shape, version: m.version ?? '', hasMigrate };
  const deploys = [{ ...given, isChange: false, role: 'running' } as const];
  store.ask(0, ANNOUNCE, { host: '', leaseMicros: 1000 * LEASE_MS, revision: 0, deploys });
}

test('after an upgrade of Conclave, an edit of a guard overtakes no deploy', async (t) => {
  const cluster = new TestCluster();
  const guarded = (guard?: () => boolean) => account(undefined, 1, { note: { guard } });
  announceAsEarlier(cluster, guarded());
  (await deploy(cluster, guarded())).kill();
  await (await deploy(cluster, refunding)).create('1');
  const edited = await deploy(
    cluster,
    guarded(() => true),
  );
  await t.rejects(edited.get('1').send({ type: 'refund' }), OUTDATED);
});

test('an upgrade of Conclave keeps the place of a deploy, and so an earlier rollback', async (t) => {
  const cluster = new TestCluster();
  announceAsEarlier(cluster, plain);
  announceAsEarlier(cluster, account('2', 100), true);
  const next = cluster.start(account('2', 100), CENTS);
  await next.create('1');
  next.kill();
  const old = await deploy(cluster, plain);
  await t.rejects(old.get('1').send(DEPOSIT), OUTDATED);
  await cluster.advance(ROLLBACK_MS);
  await t.rejects(old.get('1').send(DEPOSIT), { message: /version 2 .*rolled back/ });
});

test('an unknown lower version does not count as the latest deploy', async (t) => {
  const cluster = new TestCluster();
  const ref = await (await deploy(cluster, account('1.10', 100))).create('1');
  await t.rejects(cluster.start(account('1.9')).get('1').send(DEPOSIT), OUTDATED);
  t.equal((await ref.send(DEPOSIT)).context.balance, 1_000);
});

test('an old worker leaves new messages to a new worker, and does not spin', async (t) => {
  const cluster = new TestCluster(2);
  await (await deploy(cluster, plain)).create('existing');
  await deploy(cluster, refunding, {}, CALLER);
  for (const id of ['existing', 'missing']) await refund(cluster, id);
  await cluster.advance(LEASE_MS);
  const { once } = cluster.requests;
  await cluster.advance(20 * LEASE_MS);
  t.ok(cluster.requests.once - once <= 2 * 20 * 6, 'only announcements are written');
  for (const shard of [0, 1]) cluster.store.move(shard);
  t.match(storedOf(cluster, 'existing'), { attempts: 0, inbox: { length: 1 } });
  const next = await deploy(cluster, refunding);
  t.equal(storedOf(cluster, 'existing').inbox.length, 0);
  for (const id of ['existing', 'missing']) {
    t.equal((await next.get(id).getSnapshot()).context.refunds, 1);
  }
  t.match(cluster.errors, [{ message: /have waited a lease/ }]);
});

test('an old worker takes the messages that it handles, and no event overtakes another', async (t) => {
  const guarded = { refund: { ...REFUNDS.refund, guard: ({ context }: any) => !context.refunds } };
  const logging = { '*': { actions: () => {} } };
  for (const [on, taken] of [
    [guarded, 1],
    [logging, 0],
    [{ refund: {} }, 0],
  ] as const) {
    const cluster = new TestCluster();
    const ref = await (await deploy(cluster, account('1', 1, on))).create('1');
    await deploy(cluster, account('2', 1, REFUNDS), {}, CALLER);
    for (let left = 2; left > 0; left--) await refund(cluster, '1');
    await cluster.advance(2_000);
    const [sent, read] = [ref.send(DEPOSIT), ref.getSnapshot()];
    await t.rejects(sent, { code: 'INCOMPATIBLE', message: /its message 'refund'/ });
    t.same((await read).context, { balance: 0, refunds: taken });
    const next = await deploy(cluster, account('2', 1, REFUNDS));
    t.equal((await next.get('1').getSnapshot()).context.refunds, 2);
  }
});

test('an old worker reports once that work has waited a lease for the later deploy', async (t) => {
  const cluster = new TestCluster();
  await deploy(cluster, plain);
  await deploy(cluster, refunding, {}, CALLER);
  await refund(cluster, '1');
  await cluster.advance(0.9 * LEASE_MS);
  t.same(cluster.errors, []);
  await cluster.advance(LEASE_MS);
  t.equal(cluster.errors.length, 1);
  await refund(cluster, '2');
  await cluster.advance(10 * LEASE_MS);
  t.match(cluster.errors, [{ machine: 'm', message: /check that a worker of that deploy runs/ }]);
});

test('a message does not reach a shard before the deploy that sent it', async (t) => {
  const cluster = new TestCluster(2);
  const idIn = (shard: number) => [...'abcdef'].find((it) => shardOf(`m/${it}`, 2) === shard);
  const [from, to] = [idIn(0) as string, idIn(1) as string];
  await (await deploy(cluster, plain)).create(to);
  const cancel = { actions: sendTo(recipient, { type: 'refund' }) };
  const next = cluster.start(account(undefined, 1, { ...REFUNDS, cancel }));
  next.disconnect(1);
  const sent = (await next.create(from)).send({ type: 'cancel', to });
  await cluster.advance(2 * LEASE_MS);
  next.reconnect();
  await sent;
  await cluster.advance(2_000);
  t.equal((await next.get(to).getSnapshot()).context.refunds, 1);
});

test('an old process does not cancel a new timer, or accept the expired offer', async (t) => {
  const cluster = new TestCluster();
  cluster.sweeps = true;
  const old = await deploy(cluster, offer({}));
  await old.create('1');
  const next = await deploy(cluster, offer({ after: { 3000: 'expired' } }), {}, CALLER);
  await touch(next);
  await t.rejects(old.get('1').getSnapshot(), OUTDATED);
  await cluster.advance(4 * LEASE_MS);
  await t.rejects(old.get('1').send({ type: 'accept' }), OUTDATED);
  t.match(storedOf(cluster, '1'), { attempts: 0, loading: undefined });
  t.equal((await next.get('1').send({ type: 'accept' })).value, 'expired');
});

test('an old process takes the steps that a deploy has not changed', async (t) => {
  const cluster = new TestCluster();
  const open = { after: { 1000: 'expired' }, on: { accept: 'taken', note: {} } };
  const old = await deploy(cluster, offer(open));
  const changed = { ...open, description: 'edited', on: { ...open.on, reject: 'expired' } };
  const next = await deploy(cluster, offer(changed, { taken: { after: { 1: {} } } }), {}, CALLER);
  await next.create('1');
  const ref = old.get('1');
  const types = ['note', 'reject', 'note', 'accept', 'unknown'];
  const results = await Promise.allSettled(types.map((type) => ref.send({ type })));
  t.same(
    results.map(({ status }) => status === 'fulfilled'),
    [true, false, true, false, true],
  );
  await cluster.advance(2_000);
  t.same((await old.count()).states, { expired: 1 }, 'its worker fires the unchanged timer');
});

test('other builds, machines, actors and stubs make no process outdated', async (t) => {
  const build = (source: string, job: () => unknown = () => 1) => {
    const deposit = { actions: assign(new Function(`return ${source}`)()) };
    const actors = { job: fromPromise(async () => job()) };
    const context = { balance: 0, pid: Math.random() };
    return createMachine({ context, on: { deposit } }, { actors });
  };
  const source = "({ context, event }) => ({ balance: context.balance + 1000 * event['euros'] })";
  const cluster = new TestCluster();
  const first = await deploy(cluster, build(source), { ...KEEP, actors: { extra: plain } });
  const others = [
    '({ context: c2, event }) => {\n// cents\nreturn { balance: c2.balance + 1e3 * event["euros"] }; }',
    '({context:e,event:t})=>({balance:e.balance+t.euros*1e3})',
  ];
  for (const [id, it] of others.entries()) {
    const m = build(it, () => 2);
    await deploy(cluster, m, { machines: { m, shop } });
    await t.resolves((await first.create(`${id}`)).send(DEPOSIT));
  }
  t.notOk(first.backend.host.link(0).deploys.isOutdated('m'));
});

test('a promise finishes in the old worker, and the new machine handles its result', async (t) => {
  const finishers: ((output: number) => void)[] = [];
  const src = fromPromise(() => new Promise((resolve) => finishers.push(resolve)));
  const machine = (version: string, unit: number) => {
    const onDone = { actions: assign({ balance: ({ event }: any) => unit * event.output }) };
    return account(version, unit, {}, { invoke: { id: 'charge', src, onDone } });
  };
  const cluster = new TestCluster();
  await (await deploy(cluster, machine('1', 1))).create('1');
  const ref = (await deploy(cluster, machine('2', 100), CENTS)).get('1');
  await ref.getSnapshot();
  await cluster.advance(2_000);
  finishers[0]?.(5);
  await cluster.advance(2_000);
  t.match(storedOf(cluster, '1'), { pending: { length: 0 }, attempts: 0 });
  t.same([(await ref.getSnapshot()).context.balance, finishers.length], [500, 1]);
  t.same(cluster.errors, []);
});

test('a callback moves to a new worker, and none of its events is lost', async (t) => {
  const log: string[] = [];
  let report = (): void => {};
  const machine = (version: string, on: object) => {
    const src = fromCallback(({ sendBack, receive }: any) => {
      log.push(`start ${version}`);
      receive(({ type }: any) => log.push(`${type} ${version}`));
      report = () => sendBack({ type: 'refund' });
      return () => log.push(`stop ${version}`);
    });
    const ping = { actions: sendTo('feed', { type: 'ping' }) };
    return account(version, 1, { ping, ...on }, { invoke: { id: 'feed', src } });
  };
  const cluster = new TestCluster();
  await (await deploy(cluster, machine('1', {}))).create('reports');
  const caller = await deploy(cluster, machine('2', REFUNDS), {}, CALLER);
  const touched = touch(caller, 'reports');
  report();
  await touched;
  await (await caller.create('receives')).send({ type: 'ping' });
  await cluster.advance(3 * LEASE_MS);
  t.same(log.splice(0), ['start 1', 'stop 1']);
  await deploy(cluster, machine('2', REFUNDS));
  await cluster.advance(2_000);
  t.same(log.sort(), ['ping 2', 'start 2', 'start 2']);
  t.equal((await caller.get('reports').getSnapshot()).context.refunds, 1);
  t.match(cluster.errors, [{ message: /have waited a lease/ }]);
});

test('an old process neither counts nor ends the failures of a later deploy', async (t) => {
  const failing = { target: 'expired', actions: assign(() => JSON.parse('invalid')) };
  const machine = (rest: object) => offer({ after: { 1000: failing } }, rest);
  const cluster = new TestCluster();
  const old = await deploy(cluster, machine({}), { maxAttempts: 1 });
  const suspended = await old.create('suspended');
  await cluster.advance(2_000);
  await old.create('due');
  const caller = await deploy(cluster, machine({ other: {} }), { maxAttempts: 1 }, CALLER);
  await touch(caller, 'due');
  await t.rejects(caller.get('suspended').retry(), { code: 'SUSPENDED' });
  await cluster.advance(4 * LEASE_MS);
  t.match(storedOf(cluster, 'due'), { attempts: 0, hold: undefined });
  await t.rejects(suspended.retry(), OUTDATED);
  await t.rejects(suspended.skip(), OUTDATED);
});

test('a deploy during a plain action lets that step commit', async (t) => {
  const cluster = new TestCluster();
  const actions = t.captureFn(() => old.disconnect());
  const old: TestProcess = await deploy(cluster, account('1', 1, { go: { actions } }));
  const sent = (await old.create('1')).send({ type: 'go' });
  await cluster.advance();
  await deploy(cluster, account('2'));
  old.reconnect();
  await sent;
  t.same([actions.calls.length, storedOf(cluster, '1').hold], [1, undefined]);
});

test('with three versions, a rollback returns to the latest one that still runs', async (t) => {
  const cluster = new TestCluster();
  const first = await deploy(cluster, account('1'));
  await first.create('1');
  const second = await deploy(cluster, account('2'));
  const third = await deploy(cluster, account('3'));
  await touch(third);
  for (const it of [first, second]) await t.rejects(it.get('1').send(DEPOSIT), OUTDATED);
  third.kill();
  await cluster.advance(ROLLBACK_MS);
  await t.resolves(second.get('1').send(DEPOSIT));
  await t.rejects(first.get('1').send(DEPOSIT), OUTDATED);
  t.match(cluster.errors, { length: 1, 0: { machine: 'm', message: /was rolled back/ } });
  await touch(await deploy(cluster, account('3')));
  await t.rejects(second.get('1').send(DEPOSIT), OUTDATED, 'the rollback is undone');
});

test('neither a short restart nor an outage of the store is a rollback', async (t) => {
  const cluster = new TestCluster();
  const ref = await (await deploy(cluster, account('1'))).create('1');
  for (let left = 3; left > 0; left--) {
    const next = await deploy(cluster, account('2'));
    if (left === 3) await touch(next);
    await next.close();
    await cluster.advance(5 * LEASE_MS);
    await t.rejects(ref.send(DEPOSIT), OUTDATED);
  }
  (await deploy(cluster, account('2'))).disconnect();
  cluster.stall(100 * LEASE_MS);
  await cluster.advance(2 * LEASE_MS);
  await t.rejects(ref.send(DEPOSIT), OUTDATED);
  t.same(cluster.errors, []);
});

test('a rollback keeps the messages that only the later deploy handles', async (t) => {
  const cluster = new TestCluster();
  const old = await deploy(cluster, plain);
  const [kept, skipped] = [await old.create('kept'), await old.create('skipped')];
  (await deploy(cluster, refunding)).kill();
  for (const { id } of [kept, skipped]) await refund(cluster, id);
  await cluster.advance(5 * ROLLBACK_MS);
  await t.rejects(kept.send(DEPOSIT), { message: /'refund'.*rolled back.*skip\(\)/ });
  await skipped.skip();
  await t.resolves(skipped.send(DEPOSIT));
  const next = await deploy(cluster, refunding);
  await cluster.advance(2 * LEASE_MS);
  t.equal(storedOf(cluster, 'kept').inbox.length, 0);
  t.equal((await next.get('kept').getSnapshot()).context.refunds, 1);
});

test('a rollback sets a delayed event aside, until an operator delivers or drops it', async (t) => {
  const cluster = new TestCluster();
  const old = await deploy(cluster, plain, { history: true });
  const cancel = { actions: raise({ type: 'refund' }, { delay: 2 * ROLLBACK_MS }) };
  const machine = account(undefined, 1, { ...REFUNDS, cancel });
  const next = await deploy(cluster, machine);
  for (const id of ['delivered', 'dropped']) await (await next.create(id)).send({ type: 'cancel' });
  next.kill();
  await cluster.advance(3 * ROLLBACK_MS);
  const aside = { message: /set aside the delayed event 'refund'/ };
  t.match(cluster.errors, [{ message: /was rolled back/ }, aside, aside]);
  const step = { source: 'timer', event: { type: 'refund' }, error: /set aside/ };
  t.match((await old.get('dropped').history()).at(-1), step);
  t.equal((await old.get('delivered').send(DEPOSIT)).context.balance, 10);
  t.same([await old.get('delivered').timers(), (await old.count()).states], [[], {}]);
  await t.rejects(old.get('delivered').retry(), {
    code: 'REFUSED',
    message: /its state does not handle/,
  });
  await old.get('dropped').skip();
  const again = await deploy(cluster, machine);
  await cluster.advance(ROLLBACK_MS);
  t.equal((await again.get('delivered').getSnapshot()).context.refunds, 0);
  const retried = async (id: string) => (await again.get(id).retry()).context.refunds;
  t.same(
    [await retried('delivered'), await retried('delivered'), await retried('dropped')],
    [1, 1, 0],
  );
});

test('after a rollback, a migrated instance needs a migration back', async (t) => {
  const cluster = new TestCluster();
  const old = await deploy(cluster, account('1'));
  for (const id of ['migrated', 'untouched']) await (await old.create(id)).send(DEPOSIT);
  const next = await deploy(cluster, account('2', 100), CENTS);
  await next.get('migrated').getSnapshot();
  next.kill();
  await cluster.advance(ROLLBACK_MS);
  t.equal((await old.get('untouched').send(DEPOSIT)).context.balance, 20);
  await t.rejects(old.get('migrated').send(DEPOSIT), { message: /version 2 .*rolled back/ });
  const settings = settingsOf({ machines: { m: account('1') } });
  const reader = readerOf(old.backend, undefined);
  const report = await dryRun(reader, settings, ['m']);
  t.match(report, { total: 2, broken: 1 }, 'the check of the deploy agrees');
  const m: Migrate = ({ value, context }) => ({
    value,
    context: { balance: context.balance / 100 },
  });
  const fixed = cluster.start(account('1'), { migrate: { m } });
  t.equal((await fixed.get('migrated').send(DEPOSIT)).context.balance, 20);
});

/** This event's name alone makes a shape too large to store. */
const HUGE = { ['e'.repeat(300_000)]: {} };

test('a rollback from a very large machine keeps the messages from its period', async (t) => {
  const cluster = new TestCluster();
  const old = await deploy(cluster, plain);
  const [during, after] = [await old.create('during'), await old.create('after')];
  const large = account(undefined, 1, { ...REFUNDS, ...HUGE });
  (await deploy(cluster, large)).kill();
  await refund(cluster, 'during');
  await cluster.advance(2 * ROLLBACK_MS);
  await refund(cluster, 'after');
  await t.rejects(during.send(DEPOSIT), { message: /'refund'.*rolled back/ });
  await t.resolves(after.send(DEPOSIT));
  const next = await deploy(cluster, large);
  await cluster.advance(2 * LEASE_MS);
  t.equal((await next.get('during').getSnapshot()).context.refunds, 1);
});

test('a rollback from a very large machine does not misread a migrated context', async (t) => {
  const cluster = new TestCluster();
  const old = await deploy(cluster, account('1'));
  for (const id of ['migrated', 'untouched']) await (await old.create(id)).send(DEPOSIT);
  const next = await deploy(cluster, account('2', 100, HUGE), CENTS);
  await next.get('migrated').getSnapshot();
  next.kill();
  await cluster.advance(ROLLBACK_MS);
  t.equal((await old.get('untouched').send(DEPOSIT)).context.balance, 20);
  await t.rejects(old.get('migrated').send(DEPOSIT), { message: /version 2 .*rolled back/ });
});

test('after a refused announcement, old processes still take the unchanged steps', async (t) => {
  const cluster = new TestCluster();
  const ref = await (await deploy(cluster, plain)).create('1');
  const next = cluster.start(refunding);
  const { ports } = next.backend.host;
  const { request } = ports;
  ports.request = (shard, kind, bytes, done) => {
    if (bytes[0] !== ANNOUNCE.code) request(shard, kind, bytes, done);
    else queueMicrotask(() => done({ ok: true, result: new Uint8Array(), isRepeated: false }));
  };
  await cluster.advance(LEASE_MS);
  ports.request = request;
  await cluster.advance(LEASE_MS);
  await touch(next);
  await t.resolves(ref.send(DEPOSIT));
  await t.rejects(ref.send({ type: 'refund' }), OUTDATED);
});

test('a call fails if its process cannot announce a deploy, or catch up with one', async (t) => {
  const cluster = new TestCluster();
  const old = await deploy(cluster, plain);
  const ref = await old.create('1');
  const next = cluster.start(refunding);
  loseRequests(next, 'request', (code) => code === ANNOUNCE.code);
  await t.rejects(next.get('1').send(DEPOSIT), { code: 'TIMEOUT' });
  await deploy(cluster, refunding);
  loseRequests(old, 'request', (code) => code === READ.code);
  await t.rejects(ref.send(DEPOSIT), { code: 'TIMEOUT' });
});

test("a sender waits for its recipient's shard only during a rollout", async (t) => {
  const cancel = { actions: sendTo(recipient, { type: 'refund' }) };
  const machine = account(undefined, 1, { ...REFUNDS, cancel });
  for (const before of [plain, machine]) {
    const cluster = new TestCluster(2);
    await deploy(cluster, before);
    cluster.unavailableShard = shardOf('m/2', 2);
    const ref = await cluster.start(machine).create('1');
    await cluster.advance(2 * LEASE_MS);
    const sent = ref.send({ type: 'cancel', to: '2' });
    await cluster.advance();
    t.equal((await Promise.race([sent, 'waits'])) === 'waits', before === plain);
  }
});

test('a process that has started alone yields to a later deploy until its rollback', async (t) => {
  const cluster = new TestCluster(2);
  const old = await deploy(cluster, account('1'), {}, 'test', { deployRole: () => 'alone' });
  const next = await deploy(cluster, account('2'));
  await next.create('1');
  next.kill();
  await cluster.advance(LEASE_MS);
  await t.rejects(old.get('1').send(DEPOSIT), OUTDATED);
  await cluster.advance(ROLLBACK_MS);
  await deploy(cluster, account('1'));
  t.match(cluster.errors, { length: 1, 0: { message: /was rolled back/ } }, 'once for all shards');
});

test('an old process upgrades the instances of an even older deploy', async (t) => {
  for (const edit of [{ version: '2' }, { after: { 1000: {} } }]) {
    const [cluster, m] = [new TestCluster(), t.captureFn(KEEP.migrate.m)];
    await (await deploy(cluster, account('1'))).create('1');
    const options = edit.version ? { migrate: { m } } : {};
    const old = await deploy(cluster, account('1', 1, {}, edit), options);
    await deploy(cluster, account('1', 1, REFUNDS, edit), {}, CALLER);
    await t.resolves(old.get('1').send(DEPOSIT));
    t.equal(m.calls.length, edit.version ? 1 : 0);
  }
});
