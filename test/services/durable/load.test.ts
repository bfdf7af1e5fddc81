/** Shutdown, concurrency limits, and the isolation of requests. */

import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'tap';
import { assign, createMachine, fromPromise, setup, spawnChild } from 'xstate';
import type { HostPorts } from '../../../src/services/durable/ports.js';
import { TestCluster } from './test-cluster.js';

const storage = new AsyncLocalStorage<string>();
const { isShutdown, startDurable } = await storage.run(
  'importer',
  () => import('../../../src/entry/durable.js'),
);

function rendering() {
  const runs: { signal: AbortSignal; finish(output?: unknown): void }[] = [];
  const render = fromPromise(
    ({ signal }) => new Promise((finish) => runs.push({ signal, finish })),
  );
  const video = setup({ actors: { render } }).createMachine({
    initial: 'busy',
    states: {
      busy: { invoke: { src: 'render', onDone: 'over' }, on: { cancel: 'over' } },
      over: {},
    },
  });
  return { runs, render, video };
}

test('concurrency: promises wait for their turn, and an abort tells its cause', async (t) => {
  const [cluster, { runs, video }] = [new TestCluster(), rendering()];
  t.throws(() => cluster.start(video, { concurrency: { rendr: 1 } }), /names no promise/);
  const process = cluster.start(video, { concurrency: { render: 2 } });
  for (const id of '123456') await process.create(id);
  await process.get('3').send({ type: 'cancel' });
  t.equal(runs.length, 2);
  runs[0]?.finish();
  await process.get('2').send({ type: 'cancel' });
  await cluster.advance();
  await process.close();
  t.same(
    runs.map(({ signal }) => signal.aborted && isShutdown(signal)),
    [false, false, true, true],
  );
  t.equal(runs[3]?.signal.reason.name, 'AbortError');
});

test('concurrency: the limit also covers logic that a machine uses without its name', async (t) => {
  const { runs, render } = rendering();
  const machine = createMachine({ entry: spawnChild(render), invoke: { src: render } });
  const cluster = new TestCluster();
  await cluster.start(machine, { actors: { render }, concurrency: { render: 1 } }).create('1');
  await cluster.advance();
  t.equal(runs.length, 1);
});

test('concurrency: a result that waits for a suspended instance delays no other', async (t) => {
  const { runs, render } = rendering();
  const after = { 1: { actions: () => JSON.parse('') } };
  const machine = setup({ actors: { render } }).createMachine({ invoke: { src: 'render' }, after });
  const cluster = new TestCluster();
  const process = cluster.start(machine, { concurrency: { render: 1 } });
  await process.create('1');
  await cluster.advance(10);
  runs[0]?.finish({ unstorable: () => {} });
  await process.create('2');
  await cluster.advance();
  t.equal(runs.length, 2);
});

test('close: drainMs commits the running promises, and starts no other', async (t) => {
  const { runs, video } = rendering();
  const durable = await startDurable({ machines: { video }, replicas: 1, memory: true });
  t.teardown(() => durable.close());
  await t.rejects(durable.close({ drainMs: -1 }), { code: 'USAGE' });
  const over = (await durable.create('video', '1')).waitFor((it) => it.matches('over'));
  const closed = durable.close({ drainMs: Infinity });
  await durable.create('video', '2');
  runs[0]?.finish();
  await Promise.all([over, closed]);
  t.equal(runs.length, 1);
});

test("machines see no request's AsyncLocalStorage value", async (t) => {
  const seen = new Set<unknown>();
  const look = () => ({ size: seen.add(storage.getStore()).size });
  const src = fromPromise(async () => {
    look();
    storage.enterWith('promise');
  });
  const machines = { m: createMachine({ entry: [assign(look), look], invoke: { src } }) };
  const durable = await storage.run('starter', () =>
    startDurable({ machines, replicas: 1, memory: true }),
  );
  t.teardown(() => durable.close());
  await Promise.all([...'abc'].map((id) => storage.run(id, () => durable.create('m', id))));
  t.strictSame([...seen], [undefined]);
});

test("an action's AsyncLocalStorage value does not reach the next step", async (t) => {
  const seen: unknown[] = [];
  const actions = [() => seen.push(storage.getStore()), () => storage.enterWith('tenant')];
  const ref = await new TestCluster().start(createMachine({ on: { go: { actions } } })).create('1');
  await Promise.all([ref.send({ type: 'go' }), ref.send({ type: 'go' })]);
  t.strictSame(seen, [undefined, undefined]);
});

test('the start reports a Node.js whose async context cannot be cleared', async (t) => {
  const { withEmptyContext } = await import('../../../src/services/durable/async-context.js');
  const errors: Error[] = [];
  const ports = { onError: (it: Error) => errors.push(it) } as unknown as HostPorts;
  withEmptyContext(ports);
  t.same(errors, []);
  const { restore } = t.capture(Object, 'getOwnPropertySymbols', () => []);
  withEmptyContext(ports);
  restore();
  t.match(errors, [{ message: /AsyncLocalStorage.*outside any request/ }]);
});
