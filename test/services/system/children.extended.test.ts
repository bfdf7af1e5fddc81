/** Children on real threads. */
import { test } from 'tap';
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
