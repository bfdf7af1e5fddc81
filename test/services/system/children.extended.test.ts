/** Children on real threads. */
import { test } from 'tap';
import { checkDeploy } from '../../../src/services/system/index.js';
import { conclaveHere } from '../../tools/cli/in-process.js';
import { FOREVER, starterOf } from './module-project.js';

const SHOP = `
import { idempotencyKeyOf } from 'conclave/system';
import { sendParent, setup } from 'xstate';
const running = new Int32Array(1);
const charge = fromPromise(async ({ self }) => {
  const others = running[0]++;
  await new Promise(setImmediate);
  running[0]--;
  return { others, key: idempotencyKeyOf(self) };
});
const keep = assign(({ event }) => event.output);
const item = setup({ actors: { charge } }).createMachine({
  context: {},
  initial: 'asking',
  states: {
    asking: {
      entry: sendTo(peer('stock'), ({ self }) => ({ type: 'reserve', replyTo: self })),
      on: { reserved: 'waiting' },
    },
    waiting: { on: { pay: 'charging' } },
    charging: { invoke: { src: 'charge', onDone: { target: 'paid', actions: keep } } },
    paid: { entry: sendParent({ type: 'paid' }) },
  },
});
const order = setup({ actors: { item } }).createMachine({
  context: ({ spawn }) => ({ items: [spawn('item'), spawn('item')], paid: 0 }),
  on: {
    pay: { actions: [0, 1].map((at) => forwardTo(({ context }) => context.items[at])) },
    paid: { actions: assign({ paid: ({ context }) => context.paid + 1 }) },
  },
});
const reply = sendTo(({ event }) => event.replyTo, { type: 'reserved' });
const stock = createMachine({ on: { reserve: { actions: reply } } });
export default defineSystem({
  actors: { stock: { machine: stock, persist: true }, cart: { machine: order, persist: false } },
  families: { order: { machine: order, persist: true } },
  concurrency: { charge: 1 },
});`;

// biome-ignore lint/suspicious/noExplicitAny: the module has no types.
type Untyped = any;

const itemsOf = ({ context }: Untyped): Untyped[] => {
  return context.items.map((item: Untyped) => item.getSnapshot());
};
const isReserved = (order: Untyped) => itemsOf(order).every((item) => item.value === 'waiting');

test('children: the children of a member get replies, restart, and obey concurrency', async (t) => {
  const start = starterOf(t, { shop: SHOP });
  const first = await start('shop');
  await first.actors.cart.waitFor(isReserved, FOREVER);
  await first.families.order.get('A').send({ type: 'hello' }, FOREVER);
  await first.families.order.get('A').waitFor(isReserved, FOREVER);
  await first.close();
  const order = (await start('shop')).families.order.get('A');
  await order.send({ type: 'pay' }, FOREVER);
  const items = itemsOf(await order.waitFor((it: Untyped) => it.context.paid === 2, FOREVER));
  t.match(items, [{ context: { others: 0 } }, { context: { others: 0 } }]);
  t.not(items[0].context.key, items[1].context.key);
  t.match((await order.inspect(FOREVER)).children, [{ path: ['x:1'] }, { path: ['x:2'] }]);
});

/** The new module renames the child's state, and invokes a second child. */
const editable = (state: string, invokes: string[], migrate = 'undefined') => `
import { sendParent, setup } from 'xstate';
const states = { ${state}: { entry: sendParent({ type: 'started' }) } };
const item = createMachine({ initial: '${state}', states });
const order = setup({ actors: { item } }).createMachine({
  context: { started: 0 },
  invoke: ${JSON.stringify(invokes.map((id) => ({ id, src: 'item' })))},
  on: { started: { actions: assign({ started: ({ context }) => context.started + 1 }) }, look: {} },
});
export default defineSystem({
  families: { order: { machine: order, persist: true, migrate: ${migrate} } },
  requests: { order: { keys: ['A'], events: ['look'] } },
  eventually: (_, { families }) =>
    [...families.order.values()].every((it) => it.context.started === ${invokes.length}),
});`;
const MIGRATE = `({ src, value, context }) =>
  src === 'item' ? { value: 'open', context } : { value, context, inputs: { milk: null } }`;

test('children: the start, checkDeploy and sim --from agree about an edited child', async (t) => {
  const start = starterOf(t, {
    old: editable('waiting', ['tea']),
    broken: editable('open', ['tea']),
    fixed: editable('open', ['tea', 'milk'], MIGRATE),
  });
  const { pathOf } = start;
  const backup = `${pathOf('old')}.backup`;
  const first = await start('old');
  await first.families.order.get('A').send({ type: 'look' }, FOREVER);
  await first.backup(backup);
  await first.close();
  const check = (name: string) => checkDeploy({ module: pathOf(name), backup });
  const sim = (name: string) =>
    conclaveHere(['sim', pathOf(name), '--from', pathOf('old'), '--seeds', '1..10']);
  const message = /in its child 'tea', the state 'waiting' was removed/;
  t.match(await check('broken'), { broken: 1, examples: [{ message }] });
  t.match(await sim('broken'), { code: 1, stdout: /child\s+'tea'/ });
  await t.rejects(start('broken'), { message });
  t.match(await check('fixed'), { broken: 0, upgraded: 1 });
  t.match(await sim('fixed'), { code: 0, stderr: /^$/, stdout: /waiting \(order\/item\)/ });
  const { context, children } = await (await start('fixed')).families.order.get('A').getSnapshot();
  t.same([context.started, children.tea.getSnapshot().value], [2, 'open']);
});
