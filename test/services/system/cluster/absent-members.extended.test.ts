/** Messages to a removed member and to a finished actor, on real threads and in a cluster. */
// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { t as file, test } from 'tap';
import { until } from '../../../until.js';
import { FOREVER, starterOf } from '../module-project.js';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

const SHOP = `const order = createMachine({
  initial: 'charging',
  states: {
    charging: { entry: sendTo(peer('bank'), ({ self }) => ({ type: 'charge', self })), on: { cancel: 'done' } },
    done: { type: 'final' },
  },
});
const bank = createMachine({
  context: { charges: 0, client: null },
  on: {
    charge: { actions: assign(({ context, event }) => ({ charges: context.charges + 1, client: event.self })) },
    settle: { actions: [sendTo(({ context }) => context.client, { type: 'charged' }), sendTo(peer('auditor'), { type: 'audit' })] },
  },
});
const auditor = createMachine({ initial: 'done', states: { done: { type: 'final' } } });
export default defineSystem({
  actors: { bank: { machine: bank, persist: true }, auditor: { machine: auditor, persist: true } },
  families: { order: { machine: order, persist: true } },
});`;

// A server evaluates the source of these functions, so they must be expressions.
const removeOrder = async ({ system, FOREVER }: any): Promise<void> => {
  await system.families.order.get('A').send({ type: 'cancel' }, FOREVER);
  await system.actors.bank.waitFor(({ context }: any) => context.charges === 1, FOREVER);
  await system.families.order.remove('A', FOREVER);
};

const settle = ({ system, FOREVER }: any) => system.actors.bank.send({ type: 'settle' }, FOREVER);

const hasSettled = ({ system }: any): boolean => {
  const { actors, families } = system.health();
  return actors.auditor.ignored === 1 && families.order.deadLetters === 1;
};

const resultOf = async ({ system, FOREVER }: any) => {
  const letters = await system.deadLetters.list(FOREVER);
  return {
    charges: (await system.actors.bank.getSnapshot(FOREVER)).context.charges,
    orders: await system.families.order.list(FOREVER),
    letters: letters.map(({ receiver, error }: any) => [receiver, error.code]),
  };
};

const EXPECTED = { charges: 1, orders: [], letters: [['order#A', 'NOT_FOUND']] };

test('after a restart, a late reply is a dead letter, and an ignored one is reported', async (t) => {
  const start = starterOf(t, { shop: SHOP });
  const first = await start('shop');
  await removeOrder({ system: first, FOREVER });
  await first.close();
  const tools = { system: await start('shop'), FOREVER };
  await settle(tools);
  const report = () => tools.system.events.find((it: any) => it.event === 'message_ignored');
  await until(() => hasSettled(tools) && report() !== undefined);
  t.same(await resultOf(tools), EXPECTED);
  t.same(report().fields, { sender: 'bank', receiver: 'auditor', type: 'audit', count: 1 });
});

test('after a failover, a late reply is a dead letter, and a standby has the counts', async (t) => {
  const cluster = await clusterOf(t, { shop: SHOP });
  const [first] = await cluster.startAll('shop');
  const [active, survivor] = await cluster.roles(first as Server);
  await survivor.run(removeOrder);
  await active.kill();
  const [, ...others] = await cluster.roles(survivor);
  const standby = others.find((it) => it.isAlive) as Server;
  await standby.run(settle);
  await until(() => standby.run(hasSettled));
  t.same(await standby.run(resultOf), EXPECTED);
});
