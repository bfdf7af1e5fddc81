/** The methods of `Durable` on a real store: their filters, their arguments and their errors. */
import { test } from 'tap';
import { clientAddress } from '../../../../actors/client-address.js';
import { connectDurable, startDurable } from '../../../../src/entry/durable.js';
import { Durable, openDurable } from '../../../../src/services/durable/api/start-durable.js';
import { DURABLE_CONTENT } from '../../../../src/services/durable/durable-content.js';
import { settingsOf } from '../../../../src/services/durable/options.js';
import { ownStore } from '../../../../src/store/remote/shared-store.js';
import type { StoreAccess } from '../../../../src/store/store-access.js';
import { fail, GO, Jobs, type Untyped, untyped } from '../fixtures.js';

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
  const { promise: allReported, resolve: onAllReported } = Promise.withResolvers<void>();
  const onError = ({ id }: Untyped) => {
    if (reported.add(id).size === 3) onAllReported();
    fail();
  };
  const durable: Untyped = await startDurable({
    machines: { m },
    onError,
    replicas: 1,
    memory: true,
  });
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
      () => startDurable({ machines: { m }, timeoutMs: -1, memory: true }),
    ];
    for (const call of calls) await t.rejects(call, { code: 'USAGE' }, String(call));
  });

  await t.test('create copies its input, and unknown options are refused', async (t) => {
    const input = { cents: 1 };
    const created = durable.create('m', 'new', { input });
    input.cents = 2;
    t.same((await (await created).send(GO)).context, { input: { cents: 1 } });
    const unknown = { code: 'USAGE', message: /has no option 'other'/ };
    await t.rejects(durable.create('m', 'other', { other: 1 }), unknown);
    await t.rejects(listed({ other: 1 }), unknown);
    await t.rejects(durable.count('m', { other: 1 }), unknown);
    await t.rejects(durable.checkDeploy({ machines: { m } }, { other: 1 }), unknown);
    await t.rejects(durable.close({ other: 1 }), unknown);
  });

  const closed = durable[Symbol.asyncDispose]();
  await durable.count('m');
  t.same(jobs.log, ['run'], 'a close waits for the promise that is running');
  jobs.resolve('sent');
  await closed;
});

test('a store without onError warns once of each error', async (t) => {
  const warnings = t.capture(process, 'emitWarning');
  const jobs = new Jobs();
  const machines = { m: createMachine({ invoke: { src: jobs.promise } }) };
  const options = { machines, replicas: 1, memory: true };
  const internal = { ...options, defaultGroups: 2 };
  await t.rejects(startDurable(internal), /has no option 'defaultGroups'/);
  const durable: Untyped = await startDurable(options);
  t.teardown(() => durable.close());
  t.not(await Promise.race([durable.announcement, 'pending']), 'pending');
  t.equal(durable.machines, machines);
  for (const id of '121') {
    durable.get('m', id).subscribe(fail);
    await t.rejects(durable.get('m', id).getSnapshot());
  }
  t.same((await durable.create('m', '1')).toJSON(), { machine: 'm', id: '1' });
  await durable.close({ drainMs: 1 });
  t.same(jobs.log, ['run', 'shutdown'], 'a drain ends although a promise still runs');
  t.same(
    warnings.args().flatMap(([it]) => /m\/\d/.exec(String(it)) ?? []),
    ['m/1', 'm/2'],
  );
});

test('a start that fails names the option, and closes its visualizer', async (t) => {
  const machines = { m: createMachine({}) };
  for (const start of [startDurable, connectDurable] as Untyped[]) {
    await t.rejects(start({ machines, lease: 1 }), /did you mean 'leaseMs'/);
  }
  const close = t.captureFn(async () => {});
  const openVisualizer = async () => ({ address: '', show: fail, close });
  await t.rejects(
    openDurable({ machines, attach: true, memory: true }, openVisualizer),
    /set dataDir/,
  );
  t.equal(close.calls.length, 1);
});

test('neither a closed handle nor a call-only one takes the timers of a worker', async (t) => {
  const store = await ownStore(DURABLE_CONTENT, { replicas: 1, memory: true });
  t.teardown(() => store.close());
  const states = { a: { after: { 1: 'b' } }, b: { type: 'final' } };
  const options = { machines: { m: createMachine({ initial: 'a', states, output: 7 }) } };
  const open = (ports: Partial<StoreAccess>) =>
    new Durable({ ...store, cluster: 'id', ...ports }, settingsOf(options), options, undefined);
  const worker = open({});
  const steps: Untyped[] = [];
  open({ listen: () => clientAddress('worker', 'test'), onClose: (it) => void steps.push(it) });
  for (const it of steps) await it.beforeHandOver?.();
  const caller = open({ listen: () => clientAddress('caller', 'test'), assertCapacity: fail });
  await t.rejects(caller.create('m', '1'), /a bug/, 'a full store refuses a creation');
  t.equal(await (await worker.create('m', '1')).result(), 7);
});

test('close() lets a step commit if its actions have run', async (t) => {
  const m = createMachine({ on: { go: { actions: (): void => void durable.close() } } });
  const durable: Untyped = await startDurable({ machines: { m }, replicas: 1, memory: true });
  t.teardown(() => durable.close());
  await t.resolves((await durable.create('m', '1')).send(GO));
});
