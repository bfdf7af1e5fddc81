/** A rolling restart meets a state that the old version stores after the new servers' check. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);

/** The charge ends when a server loads its threads, which it does after its check of the states. */
const shop = (paid: string, more = '') => `import { existsSync, writeFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
if (!isMainThread && existsSync('armed')) writeFileSync('charged', '');
const charge = fromPromise(async () => {
  while (!existsSync('charged')) await new Promise((resolve) => setTimeout(resolve, 10));
});
const order = createMachine({ initial: 'open', states: {
  open: { on: { pay: 'charging' } },
  charging: { invoke: { id: 'charge', src: charge, onDone: '${paid}' } },
  ${paid}: {},
} });
export default defineSystem({ actors: {}, families: { order: { machine: order, persist: true, ${more} } } });`;

const MIGRATE = `migrate: ({ value, context }) => ({ value: value.replace('paid', 'settled'), context })`;
const MODULES = { old: shop('paid'), unfit: shop('settled'), fixed: shop('settled', MIGRATE) };

const stateOf = (server: Server) =>
  server.run(async ({ system, FOREVER }) => {
    return (await system.families.order.get('a').getSnapshot(FOREVER)).value;
  });

test('the start that gives a version its majority ends with its takeover', async (t) => {
  const cluster = await clusterOf(t, MODULES);
  const [any] = await cluster.startAll('old');
  const [active, one, two] = await cluster.roles(any as Server);
  await active.run(({ system, FOREVER }) => {
    return system.families.order.get('a').send({ type: 'pay' }, FOREVER);
  });
  await one.close();
  const first = await cluster.start(one.name, 'unfit').started();
  await two.close();
  writeFileSync(join(cluster.folder, 'armed'), '');
  const refused = cluster.start(two.name, 'unfit');
  await t.rejects(refused.started(), { code: 'ACTOR_FAILED', message: /state 'paid' was removed/ });
  await refused.exit();
  t.equal(await stateOf(first), 'paid', 'the old version keeps serving');

  await cluster.start(two.name, 'fixed').started();
  await first.close();
  const second = await cluster.start(one.name, 'fixed').started();
  const health = await second.run(({ system }) => system.health().cluster);
  t.equal(health.active.version, health.version);
  t.equal(await stateOf(active), 'settled');
});
