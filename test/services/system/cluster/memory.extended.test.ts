/** A system on three processes with a small `maxMemory`. */
import { t as file, test } from 'tap';
import { until } from '../../../until.js';
import { clusterOf } from './processes.js';

file.setTimeout(0);

const SHOP = `const text = 'x'.repeat(100_000);
const till = createMachine({ on: { sell: { actions: sendTo(sender, { type: 'receipt', text }) } } });
const poller = createMachine({
  initial: 'idle',
  states: {
    idle: { on: { go: 'fetching' } },
    fetching: { invoke: { src: fromPromise(async () => {}), onDone: {
      target: 'fetching', reenter: true, actions: sendTo(peer('index'), { type: 'page', text }) } } },
  },
});
export default defineSystem({ actors: {
  till: { machine: till, persist: true, idempotencyKeyTtlMs: 10_000 },
  poller: { machine: poller, persist: true },
  index: { machine: createMachine({}), persist: true },
} });`;

test('a cluster recovers from a memory full of keys, and its backlog takes only half', async (t) => {
  const cluster = await clusterOf(t, { shop: SHOP });
  const [first] = await cluster.startAll('shop', { maxMemory: 4 * 2 ** 20 });
  const [active, standby] = await cluster.roles(first as never);
  let count = 0;
  const sell = () =>
    standby.run(({ system, FOREVER }, key) => {
      const options = { ...FOREVER, idempotencyKey: key };
      const sold = system.actors.till.ask({ type: 'sell' }, options).then(() => 'sold');
      return sold.catch((error: { reason: string }) => error.reason);
    }, `sale ${count++}`);
  await until(async () => (await sell()) === 'full');
  await until(async () => (await sell()) === 'sold');

  await active.run(({ system }) => system.kill('index'));
  const call = (type: string) =>
    active.run(({ system, FOREVER }, it) => {
      return system.actors.poller.send({ type: it }, FOREVER).then(() => '', String);
    }, type);
  await until(async () => (await call('go')) === '');
  await until(async () => /dead letters exceed 2 MiB/.test(await call('other')));
  const { outgoing } = await active.run(({ system }) => system.health().actors.poller);
  t.ok(outgoing >= 20 && outgoing <= 22, `${outgoing} messages wait`);
});
