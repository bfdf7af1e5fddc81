/** The methods of `Durable` on a real store: their filters, their arguments and their errors. */
import { test } from 'tap';
import { startDurable } from '../../../src/entry/durable.js';
import { fail, GO, Jobs, type Untyped, untyped } from './fixtures.js';

const { assign, createMachine, fromPromise } = untyped;

test('a store with an instance of each status', async (t) => {
  const jobs = new Jobs();
  const states = {
    idle: {},
    working: { invoke: { src: jobs.promise } },
    failed: { invoke: { src: fromPromise(async () => fail()) } },
    suspended: { after: { 0: { actions: fail } } },
    retrying: { after: { 0: { actions: assign(fail) } } },
  };
  const ids = Object.keys(states);
  const on = Object.fromEntries(ids.map((id) => [id, `.${id}`]));
  const m = createMachine({
    context: ({ input }: Untyped) => ({ input }),
    initial: 'idle',
    states,
    on,
  });
  const warnings = t.capture(process, 'emitWarning');
  const reported = new Set<unknown>();
  let onAllReported = (): void => {};
  const allReported = new Promise<void>((resolve) => {
    onAllReported = resolve;
  });
  const onError = ({ id }: Untyped) => {
    if (reported.add(id).size === 3) onAllReported();
    fail();
  };
  const durable: Untyped = await startDurable({ machines: { m }, onError, replicas: 1 });
  t.teardown(() => durable.close());
  for (const id of ids) await durable.get('m', id).send({ type: id }, { create: true });
  await allReported;
  const messages = () => warnings.args().map(([message]) => String(message));
  t.same(
    messages().filter((it) => it.includes('onError')),
    ['onError threw: a bug'],
  );
  const listed = async (options: unknown, machine = 'm') => {
    const found: string[] = [];
    for await (const { id } of durable.list(machine, options)) found.push(id);
    return found.sort().join();
  };

  await t.test('list combines its filters', async (t) => {
    t.equal(await listed(undefined), ids.toSorted().join());
    t.equal(await listed({ state: 'idle' }), 'idle');
    for (const id of ['failed', 'suspended', 'retrying']) {
      t.equal(await listed({ [id]: true }), id);
      t.equal(await listed({ [id]: true, state: id }), id);
      t.equal(await listed({ [id]: true, state: 'idle' }), '');
      t.equal(await listed({ state: id }), id === 'retrying' ? id : '');
    }
  });

  await t.test('invalid arguments are refused', async (t) => {
    const calls = [
      () => durable.create('other', '1'),
      () => durable.create('m', ''),
      async () => durable.get('other', '1'),
      () => durable.count('other'),
      () => listed({}, 'other'),
      () => listed({ state: 1 }),
      () => listed({ retrying: 1 }),
      () => listed({ failed: true, suspended: true }),
      () => durable.checkDeploy({ machines: { m }, migrat: {} }),
      () => durable.close({ drainMs: -1 }),
      () => durable.close({ drainMs: '1' }),
      () => startDurable({ machines: { m }, timeoutMs: -1 }),
    ];
    for (const call of calls) await t.rejects(call, { code: 'USAGE' }, String(call));
  });

  await t.test('create copies its input, and unknown options cause warnings', async (t) => {
    const input = { cents: 1 };
    const created = durable.create('m', 'new', { input, first: 1 });
    input.cents = 2;
    t.same((await (await created).send(GO)).context, { input: { cents: 1 } });
    await listed({ second: 1 });
    await durable.count('m', { third: 1 });
    await durable.checkDeploy({ machines: { m } }, { fourth: 1 });
    t.match(messages().join(), /first.*second.*third.*fourth/s);
  });

  await durable[Symbol.asyncDispose]();
  t.same(jobs.log, ['run', 'shutdown']);
});
