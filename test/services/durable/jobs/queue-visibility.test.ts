/** The metrics and `instances show` report the promises that wait for `concurrency`. */
import { test } from 'tap';
import { clientAddress } from '../../../../actors/client-address.js';
import { readOwner } from '../../../../src/services/durable/api/counts.js';
import {
  clientMetrics,
  instanceMetrics,
} from '../../../../src/services/durable/api/durable-metrics.js';
import type { Collector } from '../../../../src/store/telemetry/metrics.js';
import { printInstance } from '../../../../src/tools/cli/instances-text.js';
import { deploy, GO, Jobs, storedView, type Untyped, untyped } from '../fixtures.js';
import { Operator } from '../histories/operator.js';
import { TestCluster } from '../test-cluster.js';

const CALLER = clientAddress('caller', 'web');
const LIMIT = { concurrency: { render: 2 } };
const video = untyped.createMachine(
  { invoke: { src: 'render' }, on: { stop: { actions: untyped.stopChild('0.(machine)') } } },
  { actors: { render: new Jobs().promise } },
);

async function queueOf(collector: Collector): Promise<number[]> {
  const values: number[] = [];
  await collector.refresh?.();
  collector.collect((name, value) => {
    if (name.startsWith('durable_queued_')) values.push(Math.round(Number(value)));
  });
  return values;
}

test('the metrics have the number of waiting instances and the age of the oldest', async (t) => {
  for (const isOnlyProcess of [false, true]) {
    const cluster = new TestCluster(3);
    const worker = await deploy(cluster, video, LIMIT, 'w', { isOnlyProcess: () => isOnlyProcess });
    const { host } = worker.backend;
    const metrics = instanceMetrics(new Operator(cluster).reader, host);
    const ids = Array.from({ length: 50 }, (_, id) => `${id}`);
    for (const id of ids) await worker.create(id);
    await cluster.advance(20_000);
    for (const id of ids) await worker.get(id).send(GO);
    t.same(await queueOf(metrics), [48, 20], 'a step does not reset the age');
    t.same(await queueOf(clientMetrics(host)), isOnlyProcess ? [48, 20] : [0, 0]);
    for (const id of ids) await worker.get(id).delete();
    await cluster.advance();
    t.same(await queueOf(metrics), [0, 0]);
  }
});

test('instances show says whether a promise runs or waits', async (t) => {
  const cluster = new TestCluster();
  const show = async (id: string): Promise<string> => {
    const lines: string[] = [];
    const colours = { bold: String, dim: String };
    const output: Untyped = { colours, report: () => {}, print: lines.push.bind(lines) };
    const owner = await readOwner(new Operator(cluster).reader, `m/${id}`);
    const times = { createdAt: undefined, updatedAt: new Date() };
    printInstance(output, storedView(cluster, id), times, [], owner);
    return lines.join('\n');
  };
  const caller = await deploy(cluster, video, {}, CALLER);
  for (const id of ['1', '2', '3']) await caller.create(id);
  await deploy(cluster, video, LIMIT, 'w1');
  await cluster.advance(1_000);
  t.match(await show('1'), /'render' runs in the worker w1$/m);
  t.match(await show('3'), /'render' waits for a worker with a free slot/);
  await caller.get('1').send({ type: 'stop' });
  await cluster.advance(1_000);
  t.notMatch(await show('1'), /Promises/);
  t.match(await show('3'), /'render' runs/);
});
