/** The metrics of `conclave serve --durable` and of its workers, and the check of a deploy. */
import { writeFileSync } from 'node:fs';
import { test } from 'tap';
import { assign, createMachine, fromPromise } from 'xstate';
import { connectDurable, startTelemetry } from '../../../src/entry/lazy.js';
import { Fleet, freePorts } from '../../store/bootstrap/fleet.js';
import { sumIn, valuesIn } from '../../store/telemetry/scrape.js';
import { until } from '../../until.js';
import { conclave } from './child.js';

function fail(): never {
  throw new Error('a bug');
}

const machines = {
  cart: createMachine({ initial: 'open', states: { open: {} } }),
  mail: createMachine({ invoke: { src: fromPromise(async () => fail()) } }),
  order: createMachine({ after: { 200: { actions: assign(fail) } } }),
};

test('serve --durable', async (t) => {
  const [port] = await freePorts(1);
  const fleet = await Fleet.of(t, ['a'], '--durable', '--health-port', `${port}`);
  await fleet.startAll();
  const options = { machines, servers: [fleet.list], maxAttempts: 1, onError: () => {} };
  const scrape = async () => (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  const metric = async (name: string, machine = '') =>
    sumIn(await scrape(), `durable_${name}`, machine);

  await t.test('overdue work keeps rising while no worker runs', async (t) => {
    const caller = await connectDurable({ ...options, worker: false });
    for (const name of ['cart', 'mail', 'order'] as const) await caller.create(name, '1');
    await caller.close();
    await until(async () => (await metric('overdue_seconds', 'mail')) > 0.5);
    await until(async () => (await metric('instances')) === 3);
    t.same(valuesIn(await scrape(), 'durable_instances'), [1, 1, 1]);
    t.same(valuesIn(await scrape(), 'durable_overdue_seconds', 'cart'), [0]);
  });

  await t.test('instances check reports a deploy, and does not start it', async (t) => {
    await using caller = await connectDurable({ ...options, worker: false });
    const check = async (source: string, ...operands: string[]) => {
      const module = fleet.dataOf('deploy.mjs');
      writeFileSync(module, `import { createMachine } from 'xstate'; ${source}`);
      const flags = ['--servers', fleet.list, '--json'];
      const { code, stdout } = await conclave([
        'instances',
        'check',
        module,
        ...operands,
        ...flags,
      ]);
      return { code, ...JSON.parse(stdout) };
    };
    const renamed = `export const machines = {
      cart: createMachine({ version: '2', initial: 'active', states: { active: {} } }),
    };`;
    const migrate = `export const migrate = {
      cart: ({ context }) => (console.log('migrating'), { value: 'active', context }),
    };`;
    t.match(await check(renamed), { code: 1, total: 3, broken: 3, examples: { 0: { id: '1' } } });
    t.match(await check(renamed + migrate, 'cart'), { code: 0, total: 1, upgraded: 1, broken: 0 });
    t.match(await check('process.exit(0)'), { error: { code: 'INPUT' } });
    t.equal((await caller.get('cart', '1').send({ type: 'add' })).value, 'open');
  });

  await t.test('the server counts stuck instances, and a worker reports itself', async (t) => {
    const events: string[] = [];
    const telemetry = await startTelemetry({ onLog: ({ event }) => events.push(event) });
    await using _worker = await connectDurable({ ...options, telemetry });
    await until(async () => (await metric('failed_instances', 'mail')) === 1);
    await until(async () => (await metric('suspended_instances', 'order')) === 1);
    await until(async () => (await metric('overdue_seconds')) === 0);
    t.ok(events.includes('statechart_failed'));
    const names = (await telemetry.metrics()).match(/(?<=^conclave_durable_)\w+/gm);
    const own = ['queued_instances', 'queued_seconds', 'active_instances', 'pending_calls'];
    t.same([...new Set(names)], own);
    t.equal(await telemetry.whyNotReady(), undefined);
    await fleet.killAll();
    await until(async () => (await telemetry.whyNotReady()) !== undefined);
  });
});
