/** A script with an outdated machine may store instances after a deploy's sweep has ended. */
import { test } from 'tap';
import { createMachine } from 'xstate';
import { startDurable } from '../../../src/entry/durable.js';
import { until } from '../../until.js';

test('the sweep reaches an instance whose process closed right after creating it', async (t) => {
  const options = { dataDir: t.testdir(), attach: true, replicas: 1, leaseMs: 200 };
  const start = async (open: object) => {
    const cart = createMachine({ initial: 'open', states: { open, expired: {} } });
    const durable = await startDurable({ ...options, machines: { cart } });
    t.teardown(() => durable.close());
    return durable;
  };
  const service = await start({ after: { 1: 'expired' } });
  for (const count of [1, 2, 3]) {
    const script = await start({});
    await script.create('cart', `${count}`);
    await script.close();
    await t.resolves(until(async () => (await service.count('cart')).states['expired'] === count));
  }
});
