/** `conclave instances` against running services. */
import { EventEmitter, once } from 'node:events';
import type { Test } from 'tap';
import { assign, createMachine, fromPromise, sendTo } from 'xstate';
import { connectDurable, instanceRef, startDurable } from '../../../src/entry/durable.js';
import { repeatTest, test } from '../../repeats.js';
import { scratchDirectory } from '../../services/mapreduce/engine.js';
import { Fleet } from '../../store/bootstrap/fleet.js';
import { makeCertificates } from '../../store/remote/processes.js';
import { until } from '../../until.js';
import { conclave } from './child.js';
import { conclaveHere, runHere } from './in-process.js';

function fail(): never {
  throw new Error('a bug');
}

const order = createMachine({
  context: () => {
    const cycle = new Set<unknown>();
    return { n: 0, big: 1n, fail, shop: instanceRef('shop', '1'), cycle: cycle.add(cycle) };
  },
  initial: 'open',
  on: { add: { actions: assign({ n: ({ context, event }) => context['n'] + event['n'] }) } },
  states: {
    open: { after: { 86400000: {} }, on: { close: 'closing' } },
    closing: { after: { 0: { actions: assign(fail) } } },
  },
});
const OPTIONS = {
  machines: { order },
  constants: { fail },
  history: true,
  maxAttempts: 1,
  onError: () => {},
};

function commandFor(flags: readonly string[], start = conclaveHere) {
  return async (line: string) => {
    const { code, stdout } = await start(['instances', ...line.split(' '), ...flags, '--json']);
    return { code, ...JSON.parse(stdout) };
  };
}

async function startService(t: Test) {
  const dataDir = scratchDirectory(t);
  const durable = await startDurable({ ...OPTIONS, dataDir, attach: true, replicas: 1 });
  t.teardown(() => durable.close());
  const run = commandFor(['--data', dataDir]);
  const ref = await durable.create('order', '1');
  await durable.create('order', '\x1b[2J');
  return { dataDir, durable, run, ref };
}

test('instances: send, show and list work on a shared data directory', async (t) => {
  const { dataDir, run } = await startService(t);
  const send = () => run('send order 1 {"type":"add","n":2} --idempotency-key k');
  t.match(await send().then(send), { code: 0, context: { n: 2 } });
  t.match(await run('show order 1'), {
    value: 'open',
    context: { big: '1n', fail: '[constant fail]', shop: '[actor shop/1]', cycle: ['[circular]'] },
    timers: [{ event: { type: /after.86400000/ } }],
    history: [{ source: 'create' }, { event: { type: 'add', n: 2 } }],
  });
  const { cursor } = await run('list order --limit 1');
  const rest = await conclave([
    'instances',
    'list',
    'order',
    '--data',
    dataDir,
    '--cursor',
    cursor,
  ]);
  t.match(rest.stdout, /^id .* created +updated .*\n\\u001b\[2J +active +open .*\n$/);
});

test('instances: retry reports a failure, and list applies its filters', async (t) => {
  const { durable, run, ref } = await startService(t);
  await ref.send({ type: 'close' });
  await ref.getSnapshot();
  t.match(await run('retry order 1'), {
    code: 1,
    error: { code: 'SUSPENDED', message: /retry ran and failed.*a bug/ },
  });
  const { instances } = await run('list order --status suspended');
  t.match([instances.length, instances[0]], [1, { id: '1', status: 'suspended', error: /a bug/ }]);
  await durable.create('order', '2').then((it) => it.send({ type: 'close' }));
  await durable.get('order', '2').getSnapshot();
  await durable.get('order', '2').skip();
  const page = await run('list order --state closing --limit 1');
  t.match(page.instances, { length: 1, 0: { id: '1', status: 'suspended' } });
  t.match(await run(`list order --state closing --cursor ${page.cursor}`), {
    instances: { length: 1, 0: { id: '2', status: 'active' } },
  });
  t.same((await run('list order --retrying-promise')).instances, []);
  const { createdAt } = instances[0];
  t.same((await run(`list order --created-before ${createdAt}`)).instances, []);
  t.equal((await run(`list order --updated-since ${createdAt}`)).instances.length, 3);
});

test('instances: skip continues an instance, and delete removes it', async (t) => {
  const { dataDir, run, ref } = await startService(t);
  await ref.send({ type: 'close' });
  await ref.getSnapshot();
  t.match(await run('skip order 1'), { code: 0, status: 'active', value: 'closing' });
  t.match(await run('skip order 1'), { code: 0, ignored: true });
  const shown = await conclaveHere([
    'instances',
    'show',
    'order',
    '1',
    '--data',
    dataDir,
    '--limit=1',
  ]);
  t.match(shown.stdout, /\n +(\d+) +\S+ +skip +- +closing\n +incomplete: 1 of \1 steps/);
  t.match(await run('delete order 1'), { code: 0, status: 'deleted' });
  t.match(await run('delete order 1'), { code: 1, error: { message: /not exist; check/ } });
  await t.rejects(ref.delete(), /nothing was deleted/);
  t.match(await run('retry order 1'), { code: 1, error: { code: 'NOT_FOUND' } });
  t.match(await run('retry ordr --all'), { code: 1, error: { code: 'NOT_FOUND' } });
});

test('instances: a send has no effect without a worker, and one effect with two', async (t) => {
  const fleet = await Fleet.of(t, ['a']);
  const { server, app } = await makeCertificates(fleet.dataOf('certs'));
  await fleet.start('a', { words: ['--durable', '--certs', server] }).ready();
  const connect = async (worker: boolean) => {
    const durable = await connectDurable({ ...OPTIONS, servers: [fleet.list], certs: app, worker });
    t.teardown(() => durable.close());
    return durable;
  };
  const ref = await (await connect(false)).create('order', '1');
  const run = commandFor(['--servers', fleet.list, '--certs', app]);
  const { error } = await run('send order 1 {"type":"add","n":10} --timeout 3000');
  t.match(error, { code: 'TIMEOUT', message: /no effect.*worker/ });
  await Promise.all([connect(true), connect(true)]);
  t.match(await run('send order 1 {"type":"add","n":1}'), { code: 0 });
  t.match(await run('send order 1 unknown'), { code: 0, ignored: true });
  t.match(await run('send order 1 unknown --strict'), {
    code: 1,
    error: { code: 'EVENT_IGNORED' },
  });
  t.equal((await ref.getSnapshot()).context['n'], 1);
});

test('instances: bad input is refused with advice', async (t) => {
  const dataDir = t.testdir();
  const mistakes = {
    'drop order 1': /unknown verb/,
    'show order': /show <machine> <id>/,
    'send order 1 {type:pay}': /not valid JSON/,
    'send order 1 {}': /string type/,
    'delete order 1 --state open': /--state applies only to 'list'/,
    'retry order': /either an id, or --all/,
    'retry order 1 --status failed': /either an id, or --all/,
    'retry order --all --retrying-promise': /--retrying-promise applies only to 'list'/,
    'list --status failed': /need a machine/,
    'skip order 1 --all': /skip takes either an id, or --all/,
    'delete order 1 --all': /--all applies only to 'retry' and 'skip'/,
    'list order --rollback': /--rollback applies only to 'deploys'/,
    'list order --certs x': /cannot be combined/,
    'delete order 1 --created-before 2026-01-31': /--created-before applies only to 'list'/,
    'list order --created-since 2026-02-30': /such as 2026-01-31/,
    'list order --updated-before 7': /such as 2026-01-31/,
    'list order': /attach: true/,
  };
  for (const [line, message] of Object.entries(mistakes)) {
    await t.rejects(runHere(['instances', ...line.split(' '), '--data', dataDir]), message);
  }
  await t.rejects(runHere(['instances', 'list', 'm', '--data', `${dataDir}/x`]), /does not exist/);
});

repeatTest('instances: a message to a misspelled machine can be found and deleted', async (t) => {
  const dataDir = scratchDirectory(t);
  const post = (machine: string) =>
    sendTo(instanceRef(machine, '1', { create: true }), { type: 'add' });
  const orders = new EventEmitter();
  const arrived = once(orders, 'created');
  const machines = {
    shop: createMachine({ entry: [post('ordr'), post('order')] } as never),
    order: createMachine({ entry: () => orders.emit('created') }),
  };
  const durable = await startDurable({ machines, dataDir, attach: true, replicas: 1 });
  t.teardown(() => durable.close());
  await durable.create('shop', '1');
  await arrived;
  const run = commandFor(['--data', dataDir]);
  await durable.get('order', '1').getSnapshot();
  const { stderr } = await conclave(['instances', 'list', 'order', '--data', dataDir]);
  t.match(stderr, /'ordr' that have messages waiting: 1/);
  t.match(await run('list'), {
    machines: [
      { machine: 'order', total: 1, failed: 0, suspended: 0, retrying: 0, retryingPromise: 0 },
      { machine: 'ordr', total: 0 },
      { machine: 'shop', total: 1 },
    ],
    waiting: { ordr: 1 },
  });
  t.match(await run('list ordr'), { instances: [{ id: '1', status: 'waiting' }] });
  t.match(await run('show ordr 1'), { code: 0, status: 'waiting' });
  t.match(await run('delete ordr 1 --force'), { code: 0, status: 'deleted' });
  t.same(await run('list ordr'), { code: 0, instances: [], waiting: {} });
  await durable.store.kill(durable.store.leader());
  const runProcess = commandFor(['--data', dataDir], conclave);
  t.match(await runProcess('list ordr --timeout 2'), {
    code: 1,
    error: { message: /--timeout is 2 ms/ },
  });
});

repeatTest(
  'instances: retry takes a filter or --all, and skip needs --force for a result',
  async (t) => {
    const broken = new Set(['promise', 'step', 'hopeless']);
    const machine = createMachine({
      context: ({ input }) => ({ cause: input }),
      initial: 'paying',
      states: {
        paying: {
          invoke: {
            src: fromPromise(
              async ({ input }) => input === 'promise' && broken.has(input) && fail(),
            ),
            input: ({ context }) => context['cause'],
            onDone: {
              target: 'paid',
              actions: ({ context }) => broken.has(context['cause']) && fail(),
            },
          },
        },
        paid: { initial: 'packing', states: { packing: {} } },
      },
    });
    const dataDir = scratchDirectory(t);
    const options = { ...OPTIONS, machines: { m: machine }, repeatActions: true };
    await using durable = await startDurable({ ...options, dataDir, attach: true, replicas: 1 });
    const causes = ['hopeless', 'promise', 'promise', 'promise', ...Array(110).fill('step')];
    await Promise.all(causes.map((input, id) => durable.create('m', `${id}`, { input })));
    await until(async () => !(await durable.count('m')).states['paying']);
    const { states } = await durable.count('m');
    t.strictSame(states, { paying: 0, paid: 0, 'paid.packing': 0 });
    broken.delete('promise');
    broken.delete('step');
    const run = commandFor(['--data', dataDir]);
    t.match(await run('retry m --all --state paid'), { code: 0, continued: 0 });
    t.match(await run('retry m --status failed --limit 2'), { code: 0, continued: 2 });
    t.match(await durable.count('m'), { failed: 1, suspended: 111 });
    const failures = { length: 1, 0: { id: '0', error: /a bug/ } };
    t.match(await run('retry m --all'), { code: 1, continued: 111, untried: 0, failures });
    t.match(await run('skip m 0'), { code: 1, error: { code: 'REFUSED', message: /--force/ } });
    t.match(await run('skip m 0 --force'), { code: 0, status: 'failed' });
  },
);
