/** The position of a new deploy, the edits that old processes detect, and rollbacks. */
// biome-ignore-all lint/suspicious/noExplicitAny: these machines are written as in JavaScript.
import { test } from 'tap';
import * as xstate from 'xstate';
import { instanceRef, type Migrate } from '../../../src/entry/durable.js';
import { TestCluster } from './test-cluster.js';

const { assign, createMachine, fromPromise, raise, sendTo } = xstate as any;

const ROLLBACK_MS = 40_000;
const OUTDATED = { code: 'INCOMPATIBLE', message: /a later deploy has changed/ };
const ROLLED_BACK = { code: 'INCOMPATIBLE', message: /rolled back/ };
const DEPOSIT = { type: 'deposit', euros: 10 };

const toCents: Migrate = ({ value, context }) => ({
  value,
  context: { balance: 100 * context.balance },
});
const CENTS = { migrate: { m: toCents } };

function account(version: string, unit: number, on = {}) {
  const balance = ({ context, event }: any) => context.balance + unit * event.euros;
  const deposit = { actions: assign({ balance }) };
  return createMachine({ version, context: { balance: 0 }, on: { deposit, ...on } });
}

async function deploy(cluster: TestCluster, ...given: Parameters<TestCluster['start']>) {
  const process = cluster.start(...given);
  await cluster.advance();
  return process;
}

test('an edit of an earlier version does not overtake a later version', async (t) => {
  for (const [earlier = '', later = ''] of [
    ['1', '2'],
    ['euros', 'cents'],
  ]) {
    const cluster = new TestCluster();
    const first = await deploy(cluster, account(earlier, 1));
    await (await first.create('1')).send(DEPOSIT);
    const next = await deploy(cluster, account(later, 100), CENTS);
    await next.get('1').getSnapshot();
    const edited = await deploy(cluster, account(earlier, 1, { note: {} }));
    await t.rejects(edited.get('1').send(DEPOSIT), OUTDATED);
    await t.resolves(next.get('1').send(DEPOSIT));
    next.kill();
    await cluster.advance(ROLLBACK_MS);
    await t.rejects(edited.get('1').send(DEPOSIT), ROLLED_BACK);
    await t.resolves((await edited.create('2')).send({ type: 'note' }));
  }
});

test('a rollback past a migration refuses the instances of all later versions', async (t) => {
  const cluster = new TestCluster();
  const first = await deploy(cluster, account('1', 1));
  (await deploy(cluster, account('2', 100), CENTS)).kill();
  const third = await deploy(cluster, account('3', 100));
  await (await third.create('1')).send(DEPOSIT);
  third.kill();
  await cluster.advance(ROLLBACK_MS);
  await t.rejects(first.get('1').send(DEPOSIT), ROLLED_BACK);
});

test('after a rollback, a state ignores new events as it did before the deploy', async (t) => {
  const remind = { type: 'remind' };
  const on = {
    later: { actions: raise(remind, { delay: 2 * ROLLBACK_MS }) },
    tell: { actions: sendTo(({ event }: any) => instanceRef('m', event.to), remind) },
  };
  const order = (paid: object) =>
    createMachine({ initial: 'paid', on, states: { paid, open: { on: { remind: {} } } } });
  const cluster = new TestCluster();
  const old = await deploy(cluster, order({}));
  const [stored, timer, message] = await Promise.all([...'abc'].map((id) => old.create(id)));
  const next = await deploy(cluster, order({ on: { remind: 'open' } }));
  await next.get('a').send({ type: 'later' });
  next.kill();
  await cluster.advance(ROLLBACK_MS);
  await timer?.send({ type: 'later' });
  await timer?.send({ type: 'tell', to: 'c' });
  await cluster.advance(3 * ROLLBACK_MS);
  await t.resolves(async () => timer?.send({ type: 'other' }));
  await t.resolves(async () => message?.send({ type: 'other' }));
  await t.resolves(async () => stored?.send({ type: 'other' }));
  const aside = cluster.errors.filter(({ message }) => message.includes('set aside'));
  t.match(aside, [{ id: 'a', message: /'remind'.*rolled back/ }]);
  await t.rejects(async () => stored?.retry(), { code: 'REFUSED' }, 'the state would ignore it');
});

/** Deploys a machine with other invokes, and loads an instance whose invokes are running. */
async function redeploy(before: readonly object[], after: readonly object[]) {
  const actors = { fetch: fromPromise(() => new Promise(() => {})) };
  const cluster = new TestCluster();
  const old = await deploy(cluster, createMachine({ invoke: before }, { actors }));
  await old.create('1');
  await old.close();
  return (await deploy(cluster, createMachine({ invoke: after }, { actors })))
    .get('1')
    .getSnapshot();
}

test('invokes without ids that share named logic cannot be swapped unnoticed', async (t) => {
  const fetch = (field: string) => {
    const onDone = { actions: assign({ [field]: ({ event }: any) => event.output }) };
    return { src: 'fetch', input: field, onDone };
  };
  const invokes = () => ['price', 'stock'].map(fetch);
  await t.resolves(redeploy(invokes(), invokes()));
  await t.resolves(redeploy(invokes(), ['cost', 'count'].map(fetch)), 'edits move nothing');
  await t.rejects(redeploy(invokes(), invokes().reverse()), { message: /ambiguous/ });
});

test('invokes that differ in their inputs may all get other transitions', async (t) => {
  const invokes = (rest: object) =>
    ['price', 'stock'].map((input) => {
      return { src: fromPromise(() => new Promise(() => {})), input, ...rest };
    });
  const edit = { onError: { actions: () => {} } };
  await t.resolves(redeploy(invokes({}), invokes(edit)));
  await t.rejects(redeploy(invokes({}), invokes(edit).reverse()), { message: /ambiguous/ });
});

test('twin invokes run, also in another build that changes all their source text', async (t) => {
  const twins = (action: string) =>
    ['mail', 'sms'].map((channel) => ({
      src: fromPromise(() => new Promise(() => channel)),
      onDone: { actions: new Function(action) },
    }));
  await t.resolves(redeploy(twins('return true'), twins('return!0')));
});

test('a rollback keeps the instances that no later deploy has touched', async (t) => {
  const parent = (version: string, childVersion: string) => {
    const actors = { child: account(childVersion, 1) };
    return createMachine({ version, invoke: { id: 'child', src: 'child' } }, { actors });
  };
  for (const lastChildVersion of ['1', '2', '3']) {
    const cluster = new TestCluster();
    await (await deploy(cluster, parent('1', '1'))).create('1');
    (await deploy(cluster, parent('2', '2'), CENTS)).kill();
    (await deploy(cluster, parent('3', lastChildVersion))).kill();
    await cluster.advance(ROLLBACK_MS);
    await t.resolves((await deploy(cluster, parent('1', '1'))).get('1').send(DEPOSIT));
  }
});
