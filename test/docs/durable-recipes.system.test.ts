/** Runs the code of `docs/guides/durable-recipes.md` with its real libraries. */
import { context, propagation, SpanStatusCode, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import {
  InMemorySpanExporter,
  SimpleSpanProcessor,
  TracerProvider,
} from '@opentelemetry/sdk-trace';
import { type Test, test } from 'tap';
import { assign, createMachine, fromPromise } from 'xstate';
import { startDurable } from '../../src/entry/durable.js';
import { TestCluster } from '../services/durable/test-cluster.js';
import { importExample } from './examples.js';

const HOUR_MS = 3_600_000;
const PAGE = 'docs/guides/durable-recipes.md';
const { onStep, traced } = await importExample(PAGE, 'tracing.js');
const { scheduleOf } = await importExample(PAGE, 'schedule.js');

test("each step becomes a span, and a send joins its caller's trace", async (t) => {
  const exporter = new InMemorySpanExporter();
  const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  trace.setGlobalTracerProvider(provider);
  context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  const order = createMachine({
    initial: 'unpaid',
    states: {
      unpaid: { on: { pay: 'paid' } },
      paid: { after: { 1: { actions: assign(() => JSON.parse('a bug')) } } },
    },
  });
  let onError = (): void => {};
  const failed = new Promise<void>((resolve) => {
    onError = resolve;
  });
  await using durable = await startDurable({
    memory: true,
    machines: { order },
    replicas: 1,
    onStep,
    onError,
  });
  const ref = await durable.create('order', '42');
  const request = await trace.getTracer('test').startActiveSpan('request', async (span) => {
    await ref.send(traced({ type: 'pay' }));
    return span.spanContext();
  });
  await failed;
  await provider.forceFlush();
  const [created, paid, timer] = exporter.getFinishedSpans();
  t.match(created?.attributes, { machine: 'order', id: '42', source: 'create' });
  t.match(paid, { name: 'order pay', attributes: { from: '"unpaid"', to: '"paid"' } });
  t.match(paid?.parentSpanContext, { traceId: request.traceId, spanId: request.spanId });
  t.match(timer?.status, { code: SpanStatusCode.ERROR, message: /a bug/ });
  t.equal(timer?.parentSpanContext, undefined);

  for (const options of [{ history: { eventData: false } }, {}]) {
    const ref = await new TestCluster().start(order, { ...options, onStep }).create('43');
    const note = 'x'.repeat(options.history ? 1 : 20_000);
    await trace.getTracer('test').startActiveSpan('request', async (span) => {
      await ref.send(traced({ type: 'pay', note }));
      await provider.forceFlush();
      const parent = exporter.getFinishedSpans().at(-1)?.parentSpanContext;
      t.equal(parent?.spanId, span.spanContext().spanId, 'a history would omit the event data');
    });
  }
});

/** Schedules a job for 02:30 in Berlin. `runs` has the UTC time at which each run started. */
async function nightly(t: Test, since: string, work = (): void => {}) {
  const cluster = new TestCluster();
  const runs: string[] = [];
  const job = fromPromise(async () => {
    runs.push(new Date(Date.now()).toISOString().slice(5, 16));
    work();
  });
  const start = () => cluster.start(scheduleOf(job), { leaseMs: HOUR_MS, repeatActions: true });
  const worker = start();
  const clock = { offsetMs: Date.parse(since) };
  t.capture(Date, 'now', () => clock.offsetMs + worker.backend.host.ports.loop.unixMs());
  await worker.create('nightly', { pattern: '30 2 * * *', timezone: 'Europe/Berlin' });
  return { cluster, runs, worker, start, clock };
}

for (const [change, since, expected] of [
  ['starts', '2027-03-26T12:00Z', ['03-27T01:30', '03-28T01:00', '03-29T00:30']],
  ['ends', '2027-10-29T12:00Z', ['10-30T00:30', '10-31T00:30', '11-01T01:30']],
] as const) {
  test(`a schedule runs once a night when daylight saving time ${change}`, async (t) => {
    const { cluster, runs } = await nightly(t, since);
    await cluster.advance(72 * HOUR_MS);
    t.same(runs, expected);
  });
}

test('after three days of downtime, a schedule makes up for one run', async (t) => {
  const { cluster, runs, worker, start } = await nightly(t, '2027-01-01T12:00Z');
  worker.kill();
  await cluster.advance(72 * HOUR_MS);
  start();
  start();
  await cluster.advance(24 * HOUR_MS);
  t.same(runs, ['01-04T12:00', '01-05T01:30']);
});

test('a schedule survives a failed run, and a slow clock repeats no run', async (t) => {
  const logged = t.capture(console, 'error');
  const { cluster, runs, clock } = await nightly(t, '2027-01-01T12:00Z', () => JSON.parse('a bug'));
  clock.offsetMs -= 60_000;
  await cluster.advance(48 * HOUR_MS);
  t.same(runs, ['01-02T01:29', '01-03T01:30']);
  t.equal(logged().length, 2);
});
