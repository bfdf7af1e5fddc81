/** Runs the code of `docs/guides/actor-recipes.md` with its real libraries. */
// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { context, propagation, ROOT_CONTEXT, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import {
  InMemorySpanExporter,
  SimpleSpanProcessor,
  TracerProvider,
} from '@opentelemetry/sdk-trace';
import { type Test, test } from 'tap';
import { testSystem } from '../../src/tools/system-test/index.js';
import { FOREVER, starterOf } from '../services/system/module-project.js';
import { until } from '../until.js';
import { ROOT } from './documents.js';
import { examplesOf, importExample } from './examples.js';

const HOUR_MS = 3_600_000;
const PAGE = 'docs/guides/actor-recipes.md';
const { onStep, traced } = await importExample(PAGE, 'tracing.js');
const { default: schedules } = await importExample(PAGE, 'schedule.js');

const shopWith = (url: string): string => `import { charge } from './charge.mjs';
const order = createMachine({
  initial: 'open',
  states: {
    open: { on: { pay: 'paying' } },
    paying: { invoke: { id: 'charge', src: 'charge', input: { url: '${url}' }, onDone: 'paid' } },
    paid: { entry: sendTo(peer('stock'), { type: 'take' }) },
  },
}, { actors: { charge } });
const stock = createMachine({ initial: 'full', states: { full: { on: { take: 'empty' } }, empty: {} } });
export default defineSystem({
  actors: { stock: { machine: stock, persist: true } },
  families: { order: { machine: order, persist: true } },
});`;

test('a request that passes through two actors and a payment is one trace', async (t) => {
  const exporter = new InMemorySpanExporter();
  const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  const tracer = provider.getTracer('test');
  trace.setGlobalTracerProvider(provider);
  context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  t.teardown(() => [trace, context, propagation].map((it) => it.disable()));
  await using payments = createServer(({ headers }, response) => {
    tracer.startSpan('payment', {}, propagation.extract(ROOT_CONTEXT, headers)).end();
    response.end('{}');
  }).listen(0, '127.0.0.1');
  await once(payments, 'listening');
  const url = `http://127.0.0.1:${(payments.address() as AddressInfo).port}/`;
  const start = starterOf(t, { shop: shopWith(url) });
  const { files } = examplesOf(readFileSync(join(ROOT, PAGE), 'utf8'));
  writeFileSync(start.pathOf('charge'), files.get('charge.js') as string);
  const system = await start('shop', { onStep });
  const request = await tracer.startActiveSpan('request', async (span) => {
    await system.families.order.get('A').send({ type: 'pay' }, { ...FOREVER, ...traced() });
    return span.spanContext();
  });
  const spansOfRequest = () => {
    return exporter.getFinishedSpans().filter((it) => it.spanContext().traceId === request.traceId);
  };
  await until(() => spansOfRequest().some(({ name }) => name === 'stock take'));
  t.same(
    spansOfRequest()
      .map(({ name }) => name)
      .sort(),
    ['order pay', 'order xstate.done.actor.charge', 'order xstate.init', 'payment', 'stock take'],
  );
  await system.close();
});

/** Schedules a job for 02:30 in Berlin. `runs` has the UTC time at which each run started. */
async function nightly(t: Test, since: string, work = (): void => {}) {
  const runs: string[] = [];
  const job = () => {
    runs.push(new Date(Date.now()).toISOString().slice(5, 16));
    work();
  };
  const system: any = testSystem(schedules, { stubs: { job } });
  t.teardown(() => system.close());
  const schedule = system.families.schedule.get('nightly');
  const create = () =>
    schedule.create({ input: { pattern: '30 2 * * *', timezone: 'Europe/Berlin' } });
  await create();
  const { createdAt } = await schedule.times();
  await system.families.schedule.remove('nightly');
  await system.advance(Date.parse(since) - createdAt.getTime());
  await create();
  return { system, runs, schedule };
}

for (const [change, since, expected] of [
  ['starts', '2038-03-26T12:00Z', ['03-27T01:30', '03-28T01:00', '03-29T00:30']],
  ['ends', '2038-10-29T12:00Z', ['10-30T00:30', '10-31T00:30', '11-01T01:30']],
] as const) {
  test(`a schedule runs once a night when daylight saving time ${change}`, async (t) => {
    const { system, runs } = await nightly(t, since);
    await system.advance(72 * HOUR_MS);
    t.same(runs, expected);
  });
}

test('after downtime, a schedule makes up for one run, and it survives failed runs', async (t) => {
  const { system, runs, schedule } = await nightly(t, '2038-01-01T12:00Z', () =>
    JSON.parse('a bug'),
  );
  await system.kill('schedule');
  await system.advance(72 * HOUR_MS);
  await system.restart('schedule');
  await system.advance(24 * HOUR_MS);
  t.same(runs, ['01-04T12:00', '01-05T01:30']);
  t.match((await schedule.history()).at(-1).error, /a bug/);
});
