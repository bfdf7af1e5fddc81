/** The fulfilment example on three servers, whose active server is killed again and again. */
// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { ROOT } from '../../../docs/documents.js';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

const KILLS = 3;
const ORDERS_PER_KILL = 40;

/** The services note each call in a file. The number of an order decides their answers. */
const SHOP = `import { appendFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { idempotencyKeyOf } from 'conclave/system';
import example, { item, order } from './fulfilment.ts';
const service = (call, answer) => fromPromise(async ({ input, self }) => {
  const key = idempotencyKeyOf(self);
  appendFileSync('calls.jsonl', JSON.stringify({ call, ...input, key }) + '\\n');
  await setTimeout(50);
  return answer(input);
});
const reserve = service('reserve', (it) => it.order % 4 === 1 && it.sku === 'milk' ? 'soldOut' : 'reserved');
const release = service('release', () => {});
const charge = service('charge', (it) => (it.order % 4 === 2 ? 'declined' : 'paid'));
const machine = order.provide({ actors: { item: item.provide({ actors: { reserve, release } }), charge } });
export default defineSystem({ families: { order: { ...example.families.order, machine } } });`;

/** Places orders in 20 loops, until the test sets `isDone`. Returns their final states. */
const placeAll = async ({ system, notes, FOREVER }: any, first: number) => {
  const states: string[] = [];
  Object.assign(notes, { count: first, isDone: false });
  const loop = async (): Promise<void> => {
    while (!notes.isDone) {
      const n = notes.count++;
      const order = system.families.order.get(`${n}`);
      await order.send({ type: 'place', skus: ['tea', 'milk'] }, FOREVER);
      states[n - first] = (await order.waitFor((it: any) => it.status === 'done', FOREVER)).value;
    }
  };
  await Promise.all(Array.from({ length: 20 }, loop));
  return states;
};

/** The final state of an order, and each call that must count once. */
function expectedOf(order: number): string[] {
  const reservations = ['reserve milk', 'reserve tea'];
  if (order % 4 === 1) return ['cancelled', 'release tea', ...reservations];
  if (order % 4 === 2)
    return ['cancelled', 'charge', 'release milk', 'release tea', ...reservations];
  return ['confirmed', 'charge', ...reservations];
}

test('the fulfilment example reserves, charges and releases once, despite kills', async (t) => {
  const cluster = await clusterOf(t, { shop: SHOP });
  copyFileSync(join(ROOT, 'examples/fulfilment.ts'), join(cluster.folder, 'fulfilment.ts'));
  const [first] = await cluster.startAll('shop');
  const states: string[] = [];
  let asked = first as Server;
  for (let kill = 0; kill < KILLS; kill++) {
    const [active, caller] = await cluster.roles(asked);
    const count = () => caller.run(({ notes }) => notes.count);
    const placing = caller.run(placeAll, states.length);
    await until(async () => (await count()) > states.length + ORDERS_PER_KILL);
    await active.kill();
    await caller.run(({ notes }) => (notes.isDone = true));
    states.push(...(await placing));
    await cluster.start(active.name, 'shop').started();
    asked = caller;
  }
  const lines = readFileSync(join(cluster.folder, 'calls.jsonl'), 'utf8').trim().split('\n');
  const calls = [...new Set(lines)].map((line) => JSON.parse(line));
  t.ok(calls.length < lines.length, `the kills have repeated ${lines.length - calls.length} calls`);
  t.equal(new Set(calls.map(({ key }) => key)).size, calls.length, 'no two calls share a key');
  const byOrder = Map.groupBy(calls, ({ order }) => Number(order));
  const found = states.map((state, order) => {
    const own = byOrder.get(order)?.map(({ call, sku = '' }) => `${call} ${sku}`.trim());
    return [state, ...(own?.sort() ?? [])];
  });
  t.same(
    found,
    states.map((_, order) => expectedOf(order)),
  );
});
