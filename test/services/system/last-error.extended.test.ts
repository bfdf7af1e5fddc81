/** The error of a retried promise on real threads, in a child machine. */
import { test } from 'tap';
import { until } from '../../until.js';
import { FOREVER, starterOf } from './module-project.js';

const SHOP = `
const ship = fromPromise(async () => { throw new Error('the carrier refused our token'); });
const parcel = createMachine({ invoke: { id: 'ship', src: 'ship' } }, { actors: { ship } });
const order = createMachine({
  initial: 'open',
  states: {
    open: { on: { pay: 'shipping' } },
    shipping: { invoke: { id: 'parcel', src: 'parcel' }, on: { cancel: 'open' } },
  },
}, { actors: { parcel } });
const retries = { ship: { maxAttempts: 99, backoff: (attempt) => (attempt < 15 ? 0 : 3600_000) } };
export default defineSystem({ families: { order: { machine: order, persist: true, retries } } });`;

test("a child's retried promise shows its error in inspect, health and onEvent", async (t) => {
  const start = starterOf(t, { shop: SHOP });
  const first = await start('shop');
  const stuck = first.families.order.get('4711');
  await stuck.send({ type: 'pay' }, FOREVER);
  await until(async () => (await stuck.inspect(FOREVER)).invokes[0].attempt === 16);
  await first.close();
  const reports = first.events.filter((it: { event?: string }) => it.event === 'attempt_failed');
  const counts = reports.map((it: { fields: { count: number } }) => it.fields.count);
  t.same(counts, [...Array(10).fill(1), 5], 'the reports are bounded, and count the rest');
  const error = { message: 'the carrier refused our token' };
  t.has(reports[0], {
    level: 'warn',
    message: `attempt 1 of 99 of 'parcel/ship' in 'order#4711' failed, and the next starts in 0 ms: ${error.message}`,
    fields: { name: 'order#4711', id: 'ship', attempt: 1, error },
  });

  const second = await start('shop');
  const order = second.families.order.get('4711');
  const [{ status, lastError, path }] = (await order.inspect(FOREVER)).invokes;
  t.same([status, lastError.message, path], ['backoff', error.message, ['parcel', 'ship']]);
  t.equal(second.health().families.order.retryingPromises, 1);
  await order.send({ type: 'cancel' }, FOREVER);
  t.equal(second.health().families.order.retryingPromises, 0);
});
