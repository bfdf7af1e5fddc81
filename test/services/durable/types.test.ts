/** The compiler checks most of this file: the build fails if an expected error is missing. */
import { test } from 'tap';
import { type ActorRefFrom, createMachine, fromPromise, sendTo, setup } from 'xstate';
import {
  ConclaveError,
  type Durable,
  type DurableRef,
  durableScenario,
  type Migrate,
} from '../../../src/entry/durable.js';
import { account, order } from './machines.js';
import { TestCluster } from './test-cluster.js';

export async function use(
  start: typeof import('../../../src/index.js').startDurable,
): Promise<unknown[]> {
  const durable = await start({ machines: { order, account }, expireAfterMs: { order: 1 } });
  durable satisfies Durable<{ order: typeof order; account: typeof account }>;
  const ref = await durable.create('order', '1', { input: { cents: 1 } });
  await durable.create('account', '1');
  // @ts-expect-error: there is no such machine.
  durable.get('invoice', '1');
  // @ts-expect-error: an order needs an input.
  await durable.create('order', '1');
  // @ts-expect-error: the input has the wrong type.
  await durable.create('order', '1', { input: { cents: '1' } });
  // @ts-expect-error: this event belongs to another machine.
  await ref.send({ type: 'credit', cents: 1 });
  // @ts-expect-error: there is no such state.
  await ref.waitFor((it) => it.matches('shipped'));
  // @ts-expect-error: there is no such state.
  durable.list('order', { state: 'shipped' });
  // @ts-expect-error: the machine emits no such event.
  ref.on('refund', () => {});
  // @ts-expect-error: there is no such machine.
  await start({ machines: { order }, migrate: { account: (it) => it } });
  const untyped: Migrate = (it) => it;
  await start({ machines: { order, account }, migrate: { order: untyped, account: (it) => it } });
  // @ts-expect-error: the context lacks a field.
  await start({ machines: { order }, migrate: { order: (it) => ({ ...it, context: {} }) } });
  const child = setup({ types: { context: {} as { tries: number } } }).createMachine({
    context: { tries: 0 },
  });
  const parent = setup({
    types: { context: {} as { n: number } },
    actors: { child },
  }).createMachine({ context: { n: 0 } });
  await start({
    machines: { parent },
    migrate: { parent: (it) => ({ ...it, context: { tries: 1 } }) },
  });
  const { states } = await durable.count('order');
  states.paid satisfies number;
  // @ts-expect-error: there is no such state.
  states.shipped;
  ref satisfies ActorRefFrom<typeof order>;
  // @ts-expect-error: the handle belongs to another machine.
  ref satisfies ActorRefFrom<typeof account>;
  ref.getSnapshot() satisfies Promise<unknown>;
  setup({ types: { context: {} as { to: DurableRef<typeof order> } } }).createMachine({
    context: { to: ref },
    entry: sendTo(({ context }) => context.to, { type: 'pay' }),
    // @ts-expect-error: this event belongs to another machine.
    exit: sendTo(({ context }) => context.to, { type: 'credit' }),
  });

  const { context, value } = await ref.send({ type: 'pay' });
  // @ts-expect-error: the context is not `any`.
  context.cents satisfies string;
  value satisfies 'unpaid' | 'paying' | 'paid' | 'cancelled';
  ref.on('receipt', (event) => event.receipt satisfies string);
  const listed: number[] = [];
  for await (const it of durable.list('order', { state: 'paid' })) {
    listed.push(it.snapshot.context.timeoutMs);
  }
  return listed;
}

test('types: a workflow is typed from its machines', async (t) => {
  const scenario = durableScenario({
    machines: { order, account },
    workload: ({ client }) => {
      // @ts-expect-error: this event belongs to another machine.
      client().send('account', '1', { type: 'pay' });
    },
    invariant: (all) => all.every((it) => it.machine !== 'order' || it.snapshot.context.timeoutMs),
  });
  t.equal(scenario.name, 'durable');
});

test('result: resolves with the output, or rejects with the failure', async (t) => {
  const src = fromPromise(async ({ input }) => JSON.parse(input as string));
  const machine = createMachine({
    initial: 'a',
    states: {
      a: { invoke: { src, input: ({ self }) => self.id, onDone: 'b' } },
      b: { type: 'final' },
    },
    output: 42,
  });
  const process = new TestCluster().start(machine);
  t.equal(await (await process.create('1')).result(), 42);
  const error = await (await process.create('bad')).result().catch((it) => it);
  t.ok(error instanceof ConclaveError);
  t.match(error, { code: 'INSTANCE_FAILED', id: 'bad' });
});
