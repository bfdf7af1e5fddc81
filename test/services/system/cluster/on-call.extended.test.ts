/** A provider fails. An operator gets an alert, and explains a stuck order after a failover. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { t as file, test } from 'tap';
import { isInstalled } from '../../../../bench/systems/installed.js';
import { ROOT } from '../../../suites.js';
import { until } from '../../../until.js';
import { clusterOf, type Server } from './processes.js';

file.setTimeout(0);
const skip = !isInstalled('promtool') && 'no promtool: install the package prometheus';

const SHOP = `const ship = fromPromise(async () => { throw new Error('the carrier refused our token'); });
const parcel = createMachine({
  initial: 'packing',
  states: { packing: { on: { packed: 'sending' } }, sending: { invoke: { id: 'ship', src: 'ship' } } },
}, { actors: { ship } });
const order = createMachine({
  initial: 'open',
  states: {
    open: { on: { pay: 'shipping' } },
    shipping: {
      invoke: { id: 'parcel', src: 'parcel' },
      on: { packed: { actions: sendTo('parcel', { type: 'packed' }) } },
    },
  },
}, { actors: { parcel } });
const retries = { ship: { maxAttempts: 99, backoff: (attempt) => (attempt < 2 ? 0 : 3600_000) } };
export default defineSystem({
  families: { order: { machine: order, persist: true, retries, history: { eventData: false } } },
});`;

/** The samples of a system in a server's scrape, by their series. */
async function scrape(server: Server): Promise<Map<string, string>> {
  const text: string = await server.run(({ telemetry }) => telemetry.metrics());
  const samples = text.matchAll(/^(conclave_system_\S+) (\S+)$/gm);
  return new Map(samples.map(([, series = '', value = '']) => [series, value]));
}

const RETRYING = 'conclave_system_retrying_promises{actor="order"}';

/** Replays the scrapes of the two active servers, for four and then six minutes. */
function alertCases(scrapes: readonly Map<string, string>[]): object {
  const series = scrapes.flatMap((samples, at) => {
    return [...samples].map(([name, value]) => ({
      series: `${name.includes('{') ? `${name.slice(0, -1)},` : `${name}{`}instance="${at}"}`,
      values: at === 0 ? `${value}x16 stale` : `_x18 ${value}x24`,
    }));
  });
  const firing = {
    expr: 'count by (alertname, actor) (ALERTS{alertstate="firing"})',
    eval_time: '10m',
    exp_samples: [
      { labels: '{alertname="ConclaveSystemRetryingPromises",actor="order"}', value: 1 },
    ],
  };
  return {
    rule_files: [join(ROOT, 'docs/monitoring/alerts.yml')],
    evaluation_interval: '15s',
    tests: [{ interval: '15s', input_series: series, promql_expr_test: [firing] }],
  };
}

const explain = (server: Server) =>
  server.run(async ({ system, FOREVER }) => {
    const orders = system.families.order;
    const stuck = await orders.list({
      ...FOREVER,
      state: 'shipping',
      updatedBefore: Date.now() + 1000,
    });
    const order = orders.get(stuck[0].key);
    const { invokes } = await order.inspect(FOREVER);
    return { stuck, invokes, history: await order.history(FOREVER) };
  });

test('an outage raises an alert, and a failover keeps the explanation', { skip }, async (t) => {
  const cluster = await clusterOf(t, { shop: SHOP });
  const [first] = await cluster.startAll('shop', { telemetry: { logLevel: 'error' } });
  const [active, standby] = await cluster.roles(first as Server);
  await standby.run(async ({ system, FOREVER }) => {
    const order = system.families.order.get('4711');
    for (const type of ['pay', 'packed']) await order.send({ type, card: 'secret' }, FOREVER);
  });
  await until(async () => (await explain(standby)).invokes[0].attempt === 3);
  const explained = await explain(standby);
  const before = await scrape(active);
  t.same([before.get(RETRYING), (await scrape(standby)).get(RETRYING)], ['1', undefined]);
  t.notMatch([...before.keys()].join(), '4711');

  await active.kill();
  const [successor, ...rest] = await cluster.roles(standby);
  const other = rest.find((it) => it.isAlive) as Server;
  await until(async () => (await scrape(successor)).get(RETRYING) === '1');
  const cases = join(cluster.folder, 'cases.json');
  writeFileSync(cases, JSON.stringify(alertCases([before, await scrape(successor)])));
  t.match((await promisify(execFile)('promtool', ['test', 'rules', cases])).stdout, 'SUCCESS');

  t.same(await explain(other), explained);
  const error = 'the carrier refused our token';
  t.has(explained.invokes, [{ status: 'backoff', lastError: { message: error } }]);
  const failed = { sender: 'parcel/ship', error, children: [{ path: ['parcel'], to: 'sending' }] };
  t.has(explained.history, [
    { source: 'create', to: 'open', time: explained.stuck[0].createdAt },
    { source: 'send', from: 'open', to: 'shipping' },
    {
      time: explained.stuck[0].updatedAt,
      children: [{ path: ['parcel'], from: 'packing', to: 'sending' }],
    },
    { ...failed, attempt: 1 },
    { ...failed, attempt: 2 },
  ]);
  t.notMatch(JSON.stringify(explained), 'secret');

  await other.run(async ({ system, FOREVER }) => void (await system.backup('backup', FOREVER)));
  const restored = await cluster
    .start('restored', 'shop', { dataDir: 'backup', join: undefined, name: undefined })
    .started();
  t.same(await explain(restored), explained, 'a backup has the history and the times');
});
