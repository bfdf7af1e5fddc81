/** Promises that are being retried appear in counts, lists, metrics and the command's output. */
import { test } from 'tap';
import { COUNT } from '../../../../actors/durable/protocol.js';
import { instanceMetrics } from '../../../../src/services/durable/api/durable-metrics.js';
import { viewsOf } from '../../../../src/services/durable/api/queries.js';
import type { ListedView } from '../../../../src/services/durable/api/stored-instances.js';
import { readerOf } from '../../../../src/services/durable/host/calls.js';
import { printInstance, printList } from '../../../../src/tools/cli/instances-text.js';
import { fail, Jobs, storedView, type Untyped, untyped } from '../fixtures.js';
import { TestCluster, type TestProcess } from '../test-cluster.js';

const { assign, createMachine, raise, spawnChild } = untyped;
const invoke = { src: 'charge' };
const PAYING = {
  initial: 'paying',
  states: { paying: { invoke: { ...invoke, onDone: 'over' }, on: { cancel: 'over' } }, over: {} },
};

/** The promise of the instance `healthy` keeps running. `jobs` controls that of the instance 1. */
async function start(configOf: (actors: object) => object = () => PAYING, options = {}) {
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const actors = { charge: jobs.promise };
  const machine = createMachine(configOf(actors), { actors });
  const restart = () => cluster.start(machine, { retries: { charge: {} }, ...options });
  const process = restart();
  await process.create('healthy');
  const ref = await process.create('1');
  const reject = (error: unknown, thenMs = 0) => {
    jobs.reject(error);
    return cluster.advance(thenMs);
  };
  return { cluster, jobs, process, restart, ref, reject };
}

async function listed({ backend }: TestProcess, paths: string[] = [], isIndexStale = false) {
  const query = { backend, machine: 'm', options: {}, isIndexStale };
  const found: ListedView[] = [];
  for await (const it of viewsOf(query, paths, { retryingPromise: true, limit: 1 })) found.push(it);
  return found;
}

/** The count, the count during a deploy, the length of the list, and the metric. */
async function observe(process: TestProcess): Promise<unknown[]> {
  const counts = [await process.count(), await process.count(true)];
  const seen: unknown[] = [
    ...counts.map((it) => it.retryingPromise),
    (await listed(process)).length,
  ];
  const metrics = instanceMetrics(readerOf(process.backend, {}));
  await metrics.refresh?.();
  metrics.collect((name, value) => void (name.includes('retrying_promise') && seen.push(value)));
  return seen;
}
const NONE = [0, 0, 0, 0];
const ONE = [1, 1, 1, 1];

for (const [kind, configOf] of Object.entries({
  'an invoked promise': () => PAYING,
  'the promise of a machine without states': () => ({ invoke }),
  'a promise without an id': () => ({ entry: spawnChild('charge') }),
  "a child machine's promise": (actors: object) => ({
    invoke: { id: 'child', src: createMachine({ invoke }, { actors }) },
  }),
})) {
  test(`${kind} counts from its first failure until it succeeds`, async (t) => {
    const { cluster, jobs, process, ref, reject } = await start(configOf);
    const before = await process.count();
    t.same(await observe(process), NONE);
    await reject(new Error('first'));
    t.same(await observe(process), ONE);
    t.same(await process.count(), { ...before, retryingPromise: 1 }, 'no other count changes');
    await cluster.advance(1_000);
    t.same(await observe(process), ONE, 'during the next attempt');
    t.same(await ref.promiseRetries(), [{ actor: 'charge', attempt: 1, error: 'first' }]);
    jobs.resolve('paid');
    await cluster.advance();
    t.same([await observe(process), await ref.promiseRetries()], [NONE, []]);
  });
}

test('an instance stops counting when it leaves the state, fails or is suspended', async (t) => {
  const on = {
    bug: { actions: raise({ type: 'throw' }, { delay: 1 }) },
    throw: { actions: assign(fail) },
  };
  for (const end of ['cancel', 'reject', 'bug']) {
    const { cluster, process, ref, reject } = await start(() => ({ ...PAYING, on }), {
      maxAttempts: 1,
    });
    await reject(new Error('first'), 1_000);
    await reject(new Error('second'), 2_000);
    t.equal((await listed(process, ['paying'], true)).length, 1);
    await (end === 'reject' ? reject(new Error('last')) : ref.send({ type: end }));
    await cluster.advance(1);
    t.same(await observe(process), NONE, end);
  }
});

test('the index marks a retrying promise with an empty path', async (t) => {
  const { cluster, reject } = await start();
  await reject(new Error('down'));
  const paths = cluster.store.ask(0, COUNT, { machine: 'm' }).flatMap((it) => it.state.split('\n'));
  t.same(new Set(paths), new Set(['paying', '']));
});

test('any rejection leaves a short message, which survives a crash', async (t) => {
  for (const [cause, error] of [
    [{ message: 'HTTP 503', socket: fail }, 'HTTP 503'],
    ['a string', 'a string'],
    [undefined, 'undefined'],
    [Object.create(null), 'an error without a message'],
    [new Error(`x${'😀'.repeat(5_000)}`), `x${'😀'.repeat(149)}\ufffd`],
  ]) {
    const { process, restart, reject } = await start();
    await reject(cause);
    process.kill();
    t.same(await restart().get('1').promiseRetries(), [{ actor: 'charge', attempt: 1, error }]);
  }
});

test('instances show and list print the last failed attempt without a history', async (t) => {
  const { cluster, process, reject } = await start();
  await reject(new Error('down'), 1_000);
  await reject(new Error('the key has \x1b[2Jexpired'));
  const [lines, reports]: [string[], Untyped[]] = [[], []];
  const colours = { bold: String, dim: String };
  const output: Untyped = {
    colours,
    report: reports.push.bind(reports),
    print: lines.push.bind(lines),
  };
  printList(output, await listed(process), new Map());
  printInstance(output, storedView(cluster), { createdAt: undefined, updatedAt: new Date() }, []);
  const text = "attempt 2 of 'charge' failed: the key has \\u001b[2Jexpired";
  t.equal(lines.filter((it) => it.includes(text)).length, 2);
  const instance = { status: 'active', promiseRetries: [{ actor: 'charge', attempt: 2 }] };
  t.match(reports, [{ instances: [instance] }, instance]);
});
