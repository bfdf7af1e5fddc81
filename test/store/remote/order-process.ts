/**
 * A process of the tests: `worker OPTIONS`, `owner OPTIONS`, or `caller OPTIONS FROM TO [keyed]`.
 * A caller reports the number below which all of its orders are paid.
 */
import { connectDurable, startDurable } from '../../../src/entry/durable.js';
import { machines } from './orders.js';

const IN_FLIGHT = 100;
const [role, json = '', from, to, keyed] = process.argv.slice(2);
process.once('disconnect', () => process.exit());
const options = { ...JSON.parse(json), machines } as {
  servers: string[];
  machines: typeof machines;
};
const durable = await (role === 'owner'
  ? startDurable(options)
  : connectDurable({ ...options, worker: role === 'worker' }));

async function place(number: number): Promise<void> {
  const order = await durable.create('order', `${number}`, { input: number });
  for (const type of ['note', 'pay'])
    await order.send({ type }, keyed ? { idempotencyKey: type } : {});
}

process.send?.(Number(from ?? 0));
for (let next = Number(from); next < Number(to); next += IN_FLIGHT) {
  await Promise.all(Array.from({ length: IN_FLIGHT }, (_, at) => place(next + at)));
  process.send?.(next + IN_FLIGHT);
}
