/**
 * Compares the router with bare `postMessage`, sending the same messages between the same number of
 * worker threads in one run. The router gives each message its own envelope and handler call, with
 * link policies and counters enabled. It batches the messages that one turn sends to the same
 * thread.
 */
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { ActorSystem } from '../src/runtime/system/actor-system.js';
import { PARTS, secondsOf } from './framework/alternate.js';
import type { Benchmark, Comparison, PlotSpec, Row, RunContext } from './framework/benchmark.js';
import {
  MACHINE_LOADS,
  machineRoundTrip,
  machineStart,
  machineThroughput,
} from './mailbox-machines.js';
import type { ToBarePeer } from './peers/bare-peer.js';
import { ACK_EVERY, type LoadSpec } from './peers/mailbox-load.js';
import { STARTER } from './peers/router-peer.js';

const SIZES_BYTES = [16, 256, 4096];
const ROUTER_PEER = new URL('./peers/router-peer.js', import.meta.url);
const BARE_PEER = new URL('./peers/bare-peer.js', import.meta.url);

/** A set of threads that run loads. `run` resolves when all messages are acknowledged. */
interface Peers {
  run(loads: ReadonlyMap<string, LoadSpec>): Promise<void>;
  close(): Promise<void>;
}

async function routerPeers(names: readonly string[]): Promise<Peers> {
  const system = await ActorSystem.start({ network: { seed: 1 } });
  for (const name of names) await system.spawn({ name, module: ROUTER_PEER, exportName: 'peer' });
  const starter = system.endpoint(STARTER);
  return {
    run: (loads) =>
      new Promise((resolve) => {
        let open = loads.size;
        starter.onMessage = () => {
          if (--open === 0) resolve();
        };
        for (const [to, load] of loads) {
          const payload = new TextEncoder().encode(JSON.stringify(load));
          starter.send({ to, kind: 'custom', payload });
        }
      }),
    close: () => system.close(),
  };
}

async function barePeers(names: readonly string[]): Promise<Peers> {
  const workers = new Map(names.map((name) => [name, new Worker(BARE_PEER)] as const));
  const ports = new Map(names.map((name) => [name, [] as [string, MessagePort][]] as const));
  for (const [index, a] of names.entries()) {
    for (const b of names.slice(index + 1)) {
      const { port1, port2 } = new MessageChannel();
      ports.get(a)?.push([b, port1]);
      ports.get(b)?.push([a, port2]);
    }
  }
  const tell = (name: string, message: ToBarePeer, transfer: MessagePort[] = []) =>
    workers.get(name)?.postMessage(message, transfer);
  for (const [name, own] of ports)
    tell(
      name,
      { ports: own },
      own.map(([, port]) => port),
    );
  return {
    run: async (loads) => {
      const done = [...loads.keys()].map(
        (name) => new Promise((resolve) => workers.get(name)?.once('message', resolve)),
      );
      for (const [name, load] of loads) tell(name, { load });
      await Promise.all(done);
    },
    close: async () => {
      for (const worker of workers.values()) await worker.terminate();
    },
  };
}

type Transport = 'postMessage' | 'router';
type Pair = Readonly<Record<Transport, Peers>>;

const TRANSPORTS: readonly Transport[] = ['postMessage', 'router'];
/**
 * Round trips for JIT warm-up. Over the first few thousand, the router's round trip drops from 100
 * µs to 25 µs.
 */
const WARM_UP_PINGS = 10_000;

async function openPair(names: readonly string[]): Promise<Pair> {
  return { postMessage: await barePeers(names), router: await routerPeers(names) };
}

async function closePair(pair: Pair): Promise<void> {
  for (const transport of TRANSPORTS) await pair[transport].close();
}

async function onePair(context: RunContext): Promise<Row[]> {
  const rows: Row[] = [];
  const pair = await openPair(['a', 'b']);
  const messageCount = inAcks(context.option('messages') / PARTS);
  for (const sizeBytes of SIZES_BYTES) {
    const load = { targets: ['b'], messageCount, sizeBytes, kind: 'flood' } as const;
    const seconds = await secondsOf(pair, new Map([['a', load]]));
    for (const transport of TRANSPORTS) {
      const plot = { plot: 'one pair', series: transport, x: sizeBytes };
      rows.push(rate(transport, `${sizeBytes} bytes`, messageCount / seconds[transport], plot));
    }
  }
  await closePair(pair);
  return rows;
}

async function roundTrip(context: RunContext): Promise<Row[]> {
  const pair = await openPair(['a', 'b']);
  const pings = Math.ceil(context.option('pings') / PARTS);
  const ping = { targets: ['b'], messageCount: pings, sizeBytes: 256, kind: 'ping' } as const;
  const warmUp = { ...ping, messageCount: WARM_UP_PINGS };
  const seconds = await secondsOf(pair, new Map([['a', ping]]), new Map([['a', warmUp]]));
  await closePair(pair);
  return TRANSPORTS.map((transport) => ({
    name: `${transport}, round trip, 256 bytes`,
    cell: { case: 'round trip, 256 bytes', column: transport },
    unit: 'µs',
    value: (seconds[transport] / pings) * 1e6,
  }));
}

async function allToAll(context: RunContext): Promise<Row[]> {
  const names = Array.from({ length: context.option('actors') }, (_, index) => `peer-${index}`);
  const pair = await openPair(names);
  const messageCount = inAcks(context.option('messages') / (2 * PARTS * names.length));
  const loads = names.map((name) => {
    const targets = names.filter((other) => other !== name);
    return [name, { targets, messageCount, sizeBytes: 256, kind: 'flood' }] as const;
  });
  const seconds = await secondsOf(pair, new Map(loads));
  await closePair(pair);
  const total = names.length * (names.length - 1) * messageCount;
  return TRANSPORTS.map((transport) =>
    rate(transport, 'all to all, 256 bytes', total / seconds[transport]),
  );
}

const ONE_PAIR_PLOT: PlotSpec = {
  name: 'one pair',
  title: 'Messages from one thread to another',
  xLabel: 'bytes per message',
  yLabel: 'messages/s',
  xScale: 'log',
  yScale: 'log',
};

/** Rounds up to a multiple of `ACK_EVERY`, because receivers acknowledge in groups. */
function inAcks(messageCount: number): number {
  return Math.ceil(messageCount / ACK_EVERY) * ACK_EVERY;
}

function rate(transport: string, load: string, value: number, plot?: Row['plot']): Row {
  const cell = { case: load, column: transport };
  return {
    name: `${transport}, ${load}`,
    unit: 'messages/s',
    value,
    cell,
    ...(plot === undefined ? {} : { plot }),
  };
}

interface Part {
  /** The measurement is skipped if any of these options is 0. */
  readonly options: readonly string[];
  readonly measure: (context: RunContext) => Promise<Row[]>;
  readonly comparisons: readonly Comparison[];
}

const PARTS_OF_BENCHMARK: readonly Part[] = [
  {
    options: ['messages'],
    measure: onePair,
    comparisons: [{ of: 'router, 256 bytes', to: 'postMessage, 256 bytes', atLeast: 3 }],
  },
  {
    options: ['pings'],
    measure: roundTrip,
    comparisons: [
      {
        of: 'router, round trip, 256 bytes',
        to: 'postMessage, round trip, 256 bytes',
        atMost: 1.5,
      },
    ],
  },
  {
    options: ['messages', 'actors'],
    measure: allToAll,
    comparisons: [
      { of: 'router, all to all, 256 bytes', to: 'postMessage, all to all, 256 bytes' },
    ],
  },
  {
    options: ['messages'],
    measure: machineThroughput,
    comparisons: Object.values(MACHINE_LOADS).map((load) => ({
      of: `startSystem, ${load}`,
      to: `createActor, ${load}`,
      atLeast: 1,
    })),
  },
  {
    options: ['pings'],
    measure: machineRoundTrip,
    comparisons: [
      {
        of: 'startSystem, statechart round trip',
        to: 'createActor, statechart round trip',
        atMost: 1.3,
      },
    ],
  },
  {
    options: ['messages', 'pings'],
    measure: machineStart,
    comparisons: [
      { of: 'startSystem, thread start, CPU time', to: 'createActor, thread start, CPU time' },
    ],
  },
];

function chosenParts(context: RunContext): readonly Part[] {
  return PARTS_OF_BENCHMARK.filter(({ options }) =>
    options.every((option) => context.option(option) > 0),
  );
}

export const mailbox: Benchmark = {
  name: 'mailbox',
  description:
    'throughput and round trip of the router and of statechart actors, compared with postMessage',
  options: [
    {
      name: 'messages',
      unit: 'messages',
      value: 409_600,
      quick: 102_400,
      description: 'messages per throughput test; 0 skips these tests',
    },
    {
      name: 'pings',
      unit: 'round trips',
      value: 40_000,
      quick: 20_000,
      description: `sequential round trips, after ${WARM_UP_PINGS} for warm-up; 0 skips them`,
    },
    {
      name: 'actors',
      unit: 'actors',
      value: 8,
      description: 'actors in the all-to-all test; 0 skips it',
    },
  ],
  runs: { full: 5, quick: 2 },
  rivalries: [
    { ours: 'router', rivals: ['postMessage'], better: { 'messages/s': 'higher', µs: 'lower' } },
    {
      ours: 'startSystem',
      rivals: ['createActor'],
      better: { 'events/s': 'higher', µs: 'lower', ms: 'lower', MB: 'lower' },
    },
  ],
  plots: (context) => (context.option('messages') > 0 ? [ONE_PAIR_PLOT] : []),
  comparisons: (context) => chosenParts(context).flatMap(({ comparisons }) => comparisons),
  configuration: () => ({ window: '2048 messages a receiver, acknowledged every 256' }),
  async run(context) {
    const rows: Row[] = [];
    for (const { measure } of chosenParts(context)) rows.push(...(await measure(context)));
    return rows;
  },
};
