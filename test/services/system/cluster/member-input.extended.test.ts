/** The result of `create` across a failover. */
// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { t as file, test } from 'tap';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

const SHOP = `const order = createMachine({ context: ({ input }) => input });
export default defineSystem({ families: { order: { machine: order, persist: true } } });`;

/** Creates each key twice, in 50 loops, until the test sets `isDone`. */
const createAll = async ({ system, notes, FOREVER }: any) => {
  const results = new Set<string>();
  notes.count = 0;
  const loop = async (): Promise<void> => {
    while (!notes.isDone) {
      const n = notes.count++;
      const ref = system.families.order.get(`${n}`);
      const calls = [n, -1].map((it) => ref.create({ input: { n: it }, ...FOREVER }));
      const [first, second] = await Promise.all(calls);
      const { context } = await ref.getSnapshot(FOREVER);
      results.add(`${first.created} ${second.created} ${context.n === n}`);
    }
  };
  await Promise.all(Array.from({ length: 50 }, loop));
  return [...results];
};

test('a create that a failover repeats gives its first result', async (t) => {
  const cluster = await clusterOf(t, { shop: SHOP });
  const [first] = await cluster.startAll('shop');
  const [active, caller] = await cluster.roles(first as Server);
  const results = caller.run(createAll);
  const count = () => caller.run(({ notes }) => notes.count);
  await until(async () => (await count()) > 500);
  await active.kill();
  const atKill = await count();
  await until(async () => (await count()) > atKill + 500);
  await caller.run(({ notes }) => (notes.isDone = true));
  t.same(await results, ['true false true']);
});
