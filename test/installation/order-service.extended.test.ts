/**
 * Runs `examples/order-service` as two web processes and two workers, through `kill -9` and a
 * rolling deploy. The payment provider fails at random, and no operator repairs an order.
 */
import { ok, strictEqual } from 'node:assert';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { t as file, type Test, test } from 'tap';
import { shardOf } from '../../actors/durable/protocol.js';
import { getOrAdd } from '../../actors/get-or-add.js';
import { ROOT } from '../docs/documents.js';
import { Fleet, freePorts } from '../store/bootstrap/fleet.js';
import { conclave } from '../tools/cli/child.js';
import { until } from '../until.js';

file.setTimeout(0);

const CUSTOMERS = 10;
/** At least this many orders ship between two faults. */
const ORDERS_PER_FAULT = 10;
const PROGRAMS = ['web.js', 'worker.js', 'web.js', 'worker.js'];

/** Each deploy replaces these passages of order.js. */
const DEPLOYS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'adds a state': {
    "onDone: { target: 'paid'": "onDone: { target: 'packing'",
    '    paid: {': "packing: { after: { 50: 'paid' } }, paid: {",
  },
  'renames a state, with a migration': {
    "id: 'order',": "id: 'order', version: '2',",
    "pay: 'paying'": "pay: 'charging'",
    'paying: {': 'charging: {',
    'history: true,': `history: true,
      migrate: { order: (it) => ({ ...it, value: it.value.replace('paying', 'charging') }) },`,
  },
};

/** The copy is inside the package, so that its imports find this build. */
function copyExample(t: Test, edits: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(ROOT, 'dist/order-service-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const example = join(ROOT, 'examples/order-service');
  for (const name of PROGRAMS) cpSync(join(example, name), join(folder, name));
  let source = readFileSync(join(example, 'order.js'), 'utf8');
  for (const [before, after] of Object.entries(edits)) {
    ok(source.includes(before), `order.js lacks ${before}`);
    source = source.replace(before, after);
  }
  writeFileSync(join(folder, 'order.js'), source);
  return folder;
}

/** The provider fails 20% of the requests, disconnects 9%, and never answers 1%. */
async function startPayments(t: Test) {
  const keysByOrder = new Map<string, unknown[]>();
  const server = createServer(async (request, response) => {
    const { order } = (await json(request).catch(() => ({}))) as { order?: string };
    if (order === undefined) return;
    const attempt = getOrAdd(keysByOrder, order, () => []).push(request.headers['idempotency-key']);
    const percentile = shardOf(`${order} ${attempt}`, 100);
    if (percentile < 20) response.writeHead(503).end('try again later');
    else if (percentile < 29) response.destroy();
    else if (percentile > 29) response.end('receipt');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, keysByOrder };
}

/** Resolves with a function that sends a signal, and checks that this signal ends the process. */
async function startProgram(t: Test, path: string, env: NodeJS.ProcessEnv) {
  const child = spawn(process.execPath, [path], { env, stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  t.teardown(() => void child.kill('SIGKILL'));
  await Promise.race([once(child.stdout.resume(), 'data'), exited]);
  strictEqual(child.exitCode, null, `${path} did not start`);
  return async (signal: 'SIGKILL' | 'SIGTERM'): Promise<void> => {
    child.kill(signal);
    strictEqual((await exited)[0], signal === 'SIGTERM' ? 0 : null, `the exit code of ${path}`);
  };
}

/** Customers who keep ordering. They repeat a request after a 503 or a lost connection. */
function startCustomers(t: Test, ports: readonly number[]) {
  const counts = { ordered: 0, shipped: 0, repeatedRequests: 0 };
  const ended = new AbortController();
  t.teardown(() => ended.abort());
  let turn = 0;
  let isOpen = true;
  const call = (method: string, path: string) =>
    until(async () => {
      ended.signal.throwIfAborted();
      const url = `http://127.0.0.1:${ports[turn++ % ports.length]}/orders/${path}`;
      const { status, text } = await fetch(url, { method, headers: { 'idempotency-key': path } })
        .then(async (it) => ({ status: it.status, text: await it.text() }))
        .catch(() => ({ status: 503, text: '' }));
      if (status === 503) counts.repeatedRequests++;
      else strictEqual(status, 200, `${method} ${path}: ${text}`);
      return status === 200;
    });
  const shop = async (): Promise<void> => {
    while (isOpen) {
      const id = counts.ordered++;
      await call('PUT', `${id}?cents=100`);
      await call('POST', `${id}/pay`);
      await call('GET', `${id}?until=paid`);
      await call('POST', `${id}/ship`);
      counts.shipped++;
    }
  };
  const shopping = Promise.all(Array.from({ length: CUSTOMERS }, shop));
  return {
    counts,
    progress: () => {
      const target = counts.shipped + ORDERS_PER_FAULT;
      return until(async () => counts.shipped >= target || ended.signal.aborted);
    },
    finish: () => {
      isOpen = false;
      return shopping;
    },
  };
}

for (const [change, edits] of Object.entries(DEPLOYS)) {
  const name = `every order ships with one charge key through kills and a deploy that ${change}`;
  test(name, { timeout: 600_000 }, async (t) => {
    const fleet = await Fleet.of(t, ['a'], '--durable');
    await fleet.startAll();
    const { url, keysByOrder } = await startPayments(t);
    const current = copyExample(t, {});
    const next = copyExample(t, edits);
    const ports = await freePorts(PROGRAMS.length);
    const start = (at: number, folder: string) => {
      const env = { SERVERS: fleet.list, PAYMENTS: url, PORT: `${ports[at]}` };
      return startProgram(t, join(folder, PROGRAMS[at] as string), env);
    };
    const stops = await Promise.all(PROGRAMS.map((_, at) => start(at, current)));
    const webPorts = ports.filter((_, at) => PROGRAMS[at] === 'web.js');
    const { counts, progress, finish } = startCustomers(t, webPorts);
    const replace = async (at: number, signal: 'SIGKILL' | 'SIGTERM', folder: string) => {
      t.comment(`${signal} for ${PROGRAMS[at]} after ${counts.shipped} shipped orders`);
      await stops[at]?.(signal);
      stops[at] = await start(at, folder);
    };
    const kill = (at: number, folder: string) =>
      progress().then(() => replace(at, 'SIGKILL', folder));

    for (const at of PROGRAMS.keys()) await kill(at, current);
    const check = ['instances', 'check', join(next, 'order.js'), '--servers', fleet.list];
    t.match(await conclave(check), { code: 0 }, 'the deploy passes its check');
    for (const at of [0, 1]) await replace(at, 'SIGTERM', next);
    for (const at of PROGRAMS.keys()) await kill(at, at < 2 ? next : current);
    for (const at of [2, 3]) await replace(at, 'SIGTERM', next);
    for (const at of PROGRAMS.keys()) await kill(at, next);
    await finish();

    const total = counts.ordered;
    const stored = await (await fetch(`http://127.0.0.1:${webPorts[0]}/orders`)).json();
    const { states, ...totals } = stored as { states: Record<string, number> };
    t.same(totals, { total, failed: 0, suspended: 0, retrying: 0, retryingPromise: 0, waiting: 0 });
    const occupied = Object.entries(states).filter(([, count]) => count > 0);
    t.same(occupied, [['shipped', total]]);
    t.equal(keysByOrder.size, total, 'every order was charged');
    const keys = [...keysByOrder.values()].flat();
    const chargedTwice = [...keysByOrder].filter(([, it]) => new Set(it).size > 1);
    t.same(chargedTwice, [], 'no order has a second key');
    t.equal(new Set(keys).size, total, 'no two orders share a key');
    t.comment(JSON.stringify({ ...counts, chargeRequests: keys.length }));
    await Promise.all(stops.map((stop) => stop('SIGTERM')));
  });
}
