/**
 * A server of the benchmarks `replicated` and `families`, with its own callers and an HTTP port
 * for `POST /NUMBER/TYPE`. It obeys messages from its parent, and runs one of these:
 *
 * - `system` and `durable`: the orders of `families-system.ts`, as a system or durable statecharts;
 * - `wallets`: the system of `wallets-system.ts`, with an idempotency key on each call;
 * - `remote`: no server, but a remote caller of the kind `system`;
 * - `store`: a key/value store, in which each call is a write.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { startDurable } from '../../src/entry/durable.js';
import { stream } from '../../src/runtime/random/prng.js';
import { startStore } from '../../src/services/kv/start-store.js';
import { connectSystem, type RunningSystem, startSystem } from '../../src/services/system/index.js';
import type orders from '../families-system.js';
import { order } from '../families-system.js';
import { drive } from './numbered-operations.js';

export interface OrderServerSetup {
  readonly kind: 'system' | 'durable' | 'remote' | 'wallets' | 'store';
  /** A single server has only a `dataDir`. */
  readonly options: { dataDir: string; join?: string[]; peerPort?: number; name?: string };
  readonly callers: number;
}

export type OrderCommand =
  /** Creates the orders from `from` up to `to`. */
  | {
      readonly type: 'create';
      readonly from: number;
      readonly to: number;
      readonly hasKeys: boolean;
    }
  /** Calls random orders until `stop`. Every second call changes its order. */
  | {
      readonly type: 'start';
      readonly count: number;
      readonly seed: number;
      readonly callers?: number;
    }
  | { readonly type: 'backup'; readonly path: string }
  /** `reset` starts the count of CPU time again, for a load over HTTP. */
  | { readonly type: 'reset' }
  /** `survey` waits for the members that are due, and for a conversion. */
  | { readonly type: 'stop' | 'status' | 'survey' | 'close' };

export interface OrderReport {
  /** These three describe the load since the last `start`. */
  readonly calls: number;
  readonly cpuSeconds: number;
  /** The longest time in which no call has returned. */
  readonly gapMs: number;
  /** Whether this server runs the actors of a system, or has the leader of a store. */
  readonly isActive: boolean;
  readonly httpPort: number;
  readonly uptimeSeconds: number;
  readonly residentBytes: number;
  /** How often this server has stopped its actors without a handover. */
  readonly lostLeases: number;
  /** Only for `survey`: the number of members in each state. */
  readonly states: Readonly<Record<string, number>>;
  /** Only for `status` and `survey`: the Raft term of a cluster's table. */
  readonly term: number;
}

type EventType = 'add' | 'check';

interface CallOptions {
  readonly timeoutMs: number;
  readonly idempotencyKey?: string;
}

interface Service {
  create?(key: string): Promise<unknown>;
  send(key: string, type: EventType, call: CallOptions): Promise<unknown>;
  isActive(): boolean | Promise<boolean>;
  readonly system?: RunningSystem;
}

const LONG = { timeoutMs: 60_000 };
const { kind, options, callers } = JSON.parse(process.argv[2] as string) as OrderServerSetup;
const family = kind === 'wallets' ? 'wallet' : 'order';
const keyAt = (number: number): string => `order-${number}`;
const ownCall = () => (kind === 'wallets' ? { ...LONG, idempotencyKey: randomUUID() } : LONG);
let lostLeases = 0;

async function startActors(): Promise<Service> {
  const file = kind === 'wallets' ? '../wallets-system.js' : '../families-system.js';
  const system = await startSystem({
    module: new URL(file, import.meta.url),
    ...options,
    onEvent: (it) => {
      if (it.type === 'log' && it.event === 'system_deactivated') lostLeases++;
    },
  });
  return {
    system,
    send: async (key, type, call) => {
      await system.families[family]?.get(key).send({ type }, call);
    },
    isActive: () => system.health().cluster?.active?.server === options.name,
  };
}

async function start(): Promise<Service> {
  if (kind === 'durable') {
    const durable = await startDurable({ machines: { order }, ...options });
    return {
      create: (key) => durable.create('order', key),
      send: (key, type, call) => durable.get('order', key).send({ type }, call),
      isActive: () => false,
    };
  }
  if (kind === 'remote') {
    const { families } = await connectSystem<typeof orders>({ servers: options.join ?? [] });
    const send: Service['send'] = (key, type, call) => families.order.get(key).send({ type }, call);
    return { send, isActive: () => false };
  }
  if (kind !== 'store') return startActors();
  const store = await startStore({ ...options, shards: 1, groups: 1 });
  const clerk = store.clerk();
  const isActive = async (): Promise<boolean> => {
    const [group] = (await store.admin().status()).groups;
    return group?.leader?.endsWith(`@${options.name}`) === true;
  };
  return { send: (key, type) => clerk.put(key, type, LONG), isActive };
}

const starting = start();
const http = createServer(async ({ url = '', headers }, response) => {
  const [, number, type] = url.split('/');
  const call = { timeoutMs: LONG.timeoutMs, idempotencyKey: headers['idempotency-key'] as string };
  await (await starting).send(keyAt(Number(number)), type as EventType, call);
  response.writeHead(204).end();
});
const listening = once(http.listen(0, '127.0.0.1'), 'listening');
const load = { isOn: false, calls: 0, gapMs: 0, cpu: process.cpuUsage(), ended: Promise.resolve() };

function startLoad({ send }: Service, command: OrderCommand & { type: 'start' }): void {
  const { count, seed } = command;
  const random = stream(seed, options.name ?? '');
  let lastMs = performance.now();
  Object.assign(load, { isOn: true, calls: 0, gapMs: 0, cpu: process.cpuUsage() });
  const call = async (number: number): Promise<void> => {
    await send(keyAt(random.below(count)), number % 2 === 0 ? 'add' : 'check', ownCall());
    const nowMs = performance.now();
    load.gapMs = Math.max(load.gapMs, nowMs - lastMs);
    load.calls++;
    lastMs = nowMs;
  };
  load.ended = drive(command.callers ?? callers, () => load.isOn, call).then(() => {});
}

async function termOf(system: RunningSystem | undefined): Promise<number> {
  const [group] = system && options.join ? (await system.admin().status()).groups : [];
  return Math.max(0, ...(group?.replicas.map(({ status }) => status?.currentTerm ?? 0) ?? []));
}

async function obey(command: OrderCommand): Promise<OrderReport> {
  const service = await starting;
  const { system } = service;
  if (command.type === 'create') {
    const { from, to, hasKeys } = command;
    const { create = (key) => service.send(key, 'add', hasKeys ? ownCall() : LONG) } = service;
    await drive(
      callers,
      (number) => from + number < to,
      (number) => create(keyAt(from + number)),
    );
  } else if (command.type === 'start') startLoad(service, command);
  else if (command.type === 'backup') await system?.backup(command.path, LONG);
  else if (command.type === 'close') await system?.close();
  else if (command.type === 'reset') load.cpu = process.cpuUsage();
  else if (command.type === 'stop') {
    load.isOn = false;
    await load.ended;
  }
  const members = command.type === 'survey' ? system?.families[family] : undefined;
  const { states = {} } = (await members?.count({ timeoutMs: Infinity })) ?? {};
  const isQuestion = command.type === 'status' || command.type === 'survey';
  await listening;
  const cpu = process.cpuUsage(load.cpu);
  return {
    calls: load.calls,
    gapMs: load.gapMs,
    cpuSeconds: (cpu.user + cpu.system) / 1e6,
    isActive: command.type === 'status' && (await service.isActive()),
    httpPort: (http.address() as AddressInfo).port,
    uptimeSeconds: process.uptime(),
    residentBytes: process.memoryUsage.rss(),
    lostLeases,
    states,
    term: isQuestion ? await termOf(system) : 0,
  };
}

// A failed call is an unhandled rejection, which ends this process and so the benchmark.
process.on(
  'message',
  (command: OrderCommand) => void obey(command).then((it) => process.send?.(it)),
);
process.on('disconnect', () => process.exit(1));
