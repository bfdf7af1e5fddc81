/**
 * One of three servers in the benchmark `replicated`, with its own callers and an HTTP port for
 * `POST /NUMBER/TYPE`. It runs the orders of
 * `families-system.ts` as a system or as durable statecharts, and obeys messages from its parent.
 * The kind `remote` is no server, but a remote caller of the system.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { startDurable } from '../../src/entry/durable.js';
import { stream } from '../../src/runtime/random/prng.js';
import { connectSystem, startSystem } from '../../src/services/system/index.js';
import type orders from '../families-system.js';
import { order } from '../families-system.js';
import { drive } from './numbered-operations.js';

export interface OrderServerSetup {
  readonly kind: 'system' | 'durable' | 'remote';
  readonly options: { dataDir: string; join: string[]; peerPort: number; name: string };
  readonly callers: number;
}

export type OrderCommand =
  /** Creates the orders from `from` up to `to`. */
  | { readonly type: 'create'; readonly from: number; readonly to: number }
  /** Calls random orders until `stop`. Every second call changes its order. */
  | {
      readonly type: 'start';
      readonly count: number;
      readonly seed: number;
      readonly callers?: number;
    }
  /** `reset` starts the count of CPU time again, for a load over HTTP. */
  | { readonly type: 'stop' | 'status' | 'reset' };

export interface OrderReport {
  /** These three describe the load since the last `start`. */
  readonly calls: number;
  readonly cpuSeconds: number;
  /** The longest time in which no call has returned. */
  readonly gapMs: number;
  /** Whether this server runs the actors of a system. */
  readonly isActive: boolean;
  readonly httpPort: number;
}

interface CallOptions {
  readonly timeoutMs: number;
  readonly idempotencyKey?: string;
}

const LONG = { timeoutMs: 60_000 };
const { kind, options, callers } = JSON.parse(process.argv[2] as string) as OrderServerSetup;
const keyAt = (number: number): string => `order-${number}`;

async function start() {
  if (kind === 'durable') {
    const durable = await startDurable({ machines: { order }, ...options });
    return {
      create: (key: string) => durable.create('order', key),
      send: (key: string, type: 'add' | 'check', call: CallOptions = LONG) => {
        return durable.get('order', key).send({ type }, call);
      },
      isActive: () => false,
    };
  }
  const module = new URL('../families-system.js', import.meta.url);
  const system = await (kind === 'remote'
    ? connectSystem<typeof orders>({ servers: options.join })
    : startSystem<typeof orders>({ module, ...options, onEvent: () => {} }));
  const send = (key: string, type: 'add' | 'check', call: CallOptions = LONG) => {
    return system.families.order.get(key).send({ type }, call);
  };
  const isActive = () => system.health().cluster?.active?.server === options.name;
  return { create: (key: string) => send(key, 'add'), send, isActive };
}

const starting = start();
const http = createServer(async ({ url = '', headers }, response) => {
  const [, number, type] = url.split('/');
  const call = { timeoutMs: LONG.timeoutMs, idempotencyKey: headers['idempotency-key'] as string };
  await (await starting).send(keyAt(Number(number)), type as 'add' | 'check', call);
  response.writeHead(204).end();
});
const listening = once(http.listen(0, '127.0.0.1'), 'listening');
const load = { isOn: false, calls: 0, gapMs: 0, cpu: process.cpuUsage(), ended: Promise.resolve() };

async function obey(command: OrderCommand): Promise<OrderReport> {
  const { create, send, isActive } = await starting;
  if (command.type === 'create') {
    const { from, to } = command;
    await drive(
      callers,
      (number) => from + number < to,
      (number) => create(keyAt(from + number)),
    );
  } else if (command.type === 'start') {
    const random = stream(command.seed, options.name);
    let lastMs = performance.now();
    Object.assign(load, { isOn: true, calls: 0, gapMs: 0, cpu: process.cpuUsage() });
    const call = async (number: number): Promise<void> => {
      await send(keyAt(random.below(command.count)), number % 2 === 0 ? 'add' : 'check');
      const nowMs = performance.now();
      load.gapMs = Math.max(load.gapMs, nowMs - lastMs);
      load.calls++;
      lastMs = nowMs;
    };
    load.ended = drive(command.callers ?? callers, () => load.isOn, call).then(() => {});
  } else if (command.type === 'stop') {
    load.isOn = false;
    await load.ended;
  } else if (command.type === 'reset') load.cpu = process.cpuUsage();
  await listening;
  const httpPort = (http.address() as AddressInfo).port;
  const { user, system } = process.cpuUsage(load.cpu);
  const { calls, gapMs } = load;
  return { calls, gapMs, cpuSeconds: (user + system) / 1e6, isActive: isActive(), httpPort };
}

// A failed call is an unhandled rejection, which ends this process and so the benchmark.
process.on(
  'message',
  (command: OrderCommand) => void obey(command).then((it) => process.send?.(it)),
);
process.on('disconnect', () => process.exit(1));
