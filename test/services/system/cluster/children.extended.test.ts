/** Children across a failover and a rolling deploy. */
// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { t as file, test } from 'tap';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

const shop = (state: string, options = '') => `import { sendParent, setup } from 'xstate';
const count = assign({ n: ({ context }) => context.n + 1 });
const item = createMachine({
  context: { n: 0 },
  initial: '${state}',
  states: { ${state}: { on: { add: { actions: [count, sendParent({ type: 'added' })] } } } },
});
const order = setup({ actors: { item } }).createMachine({
  context: ({ spawn }) => ({ n: 0, item: spawn('item', { id: 'tea' }) }),
  on: {
    add: { actions: sendTo(({ context }) => context.item, { type: 'add' }) },
    added: { actions: count },
  },
});
export default defineSystem({ families: { order: { machine: order, persist: true, ${options} } } });`;

const MIGRATE = `migrate: ({ path, value, context }) => {
  return { value: path[0] === 'tea' ? 'open' : value, context };
}`;

/** Returns the parent's count, the child's count and the child's state. */
const add = async ({ system, FOREVER }: any) => {
  const order = system.families.order.get('A');
  await order.send({ type: 'add' }, FOREVER);
  const { context, children } = await order.getSnapshot(FOREVER);
  const item = children.tea.getSnapshot();
  return [context.n, item.context.n, item.value];
};

test('children: a tree continues after a failover, and a deploy converts its child', async (t) => {
  const cluster = await clusterOf(t, { old: shop('waiting'), new: shop('open', MIGRATE) });
  const [first] = await cluster.startAll('old');
  const [active, standby, other] = await cluster.roles(first as Server);
  t.same(await standby.run(add), [1, 1, 'waiting']);
  await active.kill();
  t.same(await standby.run(add), [2, 2, 'waiting']);
  const caller = await cluster.start(active.name, 'new').started();
  await other.close();
  await cluster.start(other.name, 'new').started();
  await until(() => caller.run(({ system }) => system.health().cluster.active !== undefined));
  t.same(await caller.run(add), [3, 3, 'open']);
});
