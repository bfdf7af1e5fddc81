/**
 * Measures the cost of messaging an actor on another server. The same messages are sent between two
 * threads over a `MessagePort`, a socket and TLS, and between two actors through their servers'
 * gateways, which adds two threads. Everything runs on one machine, so real network latency is
 * extra.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MessageChannel, Worker } from 'node:worker_threads';
import { ActorSystem } from '../src/runtime/system/actor-system.js';
import type { Benchmark, PlotSpec, Row, RunContext } from './framework/benchmark.js';
import { summarise } from './framework/statistics.js';
import type { LoadSpec } from './peers/mailbox-load.js';
import { STARTER } from './peers/router-peer.js';
import type { FromSocketPeer, SocketPeerSetUp } from './peers/socket-peer.js';

const ROUTER_PEER = new URL('./peers/router-peer.js', import.meta.url);
const BARE_PEER = new URL('./peers/bare-peer.js', import.meta.url);
const SOCKET_PEER = new URL('./peers/socket-peer.js', import.meta.url);

/** A sender and a receiver. `run` resolves when all messages are acknowledged. */
interface Peers {
  run(load: Omit<LoadSpec, 'targets'>): Promise<void>;
  close(): Promise<void>;
}

/**
 * The message sizes. `ackEvery` is the number of messages per acknowledgement, which also
 * determines how many messages may be in flight.
 */
const SIZES = [
  { name: '100 B', sizeBytes: 100, ackEvery: 256, share: 1 },
  { name: '1 KiB', sizeBytes: 1024, ackEvery: 256, share: 1 },
  { name: '1 MiB', sizeBytes: 2 ** 20, ackEvery: 2, share: 1 / 400 },
] as const;
/** A variant without write batching, to show how much batching saves. */
const UNCORKED = 'net, each message a write';
/** Each load is split into this many parts, and the transports alternate between parts. */
const PARTS = 5;
const WARM_UP_PINGS = 1_000;

async function portPeers(): Promise<Peers> {
  const [a, b] = [new Worker(BARE_PEER), new Worker(BARE_PEER)];
  const { port1, port2 } = new MessageChannel();
  a.postMessage({ ports: [['b', port1]] }, [port1]);
  b.postMessage({ ports: [['a', port2]] }, [port2]);
  return {
    run: async (load) => {
      const done = nextMessage(a);
      a.postMessage({ load: { ...load, targets: ['b'] } });
      await done;
    },
    close: async () => {
      await Promise.all([a.terminate(), b.terminate()]);
    },
  };
}

async function socketPeers(options: Omit<SocketPeerSetUp, 'port'>): Promise<Peers> {
  const [a, b] = [new Worker(SOCKET_PEER), new Worker(SOCKET_PEER)];
  const listening = nextMessage(b);
  b.postMessage({ ...options, port: undefined });
  const port = (await listening) as number;
  const connected = nextMessage(a);
  a.postMessage({ ...options, port });
  await connected;
  return {
    run: async (load) => {
      const done = nextMessage(a);
      a.postMessage({ load: { ...load, targets: [''] } });
      await done;
    },
    close: async () => {
      await Promise.all([a.terminate(), b.terminate()]);
    },
  };
}

async function nextMessage(worker: Worker): Promise<FromSocketPeer> {
  const [message] = (await once(worker, 'message')) as [FromSocketPeer];
  return message;
}

async function gatewayPeers(certs: string | undefined): Promise<Peers> {
  const here = { listen: '127.0.0.1:0', ...(certs !== undefined && { certs }) };
  const b = await ActorSystem.start({ server: 'b', ...here });
  const peers = { b: `127.0.0.1:${b.servers.port}` };
  const a = await ActorSystem.start({ server: 'a', ...here, peers });
  b.servers.add('a', `127.0.0.1:${a.servers.port}`);
  await a.spawn({ name: 'peer', module: ROUTER_PEER, exportName: 'peer' });
  await b.spawn({ name: 'peer', module: ROUTER_PEER, exportName: 'peer' });
  await a.servers.connected('b');
  const starter = a.endpoint(STARTER);
  return {
    run: (load) =>
      new Promise((resolve) => {
        starter.onMessage = () => resolve();
        const payload = new TextEncoder().encode(JSON.stringify({ ...load, targets: ['peer@b'] }));
        starter.send({ to: 'peer', kind: 'custom', payload });
      }),
    close: async () => {
      await Promise.all([a.close(), b.close()]);
    },
  };
}

/** Creates a self-signed certificate for both ends. Returns undefined if `openssl` fails. */
function makeCertificates(): string | undefined {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  const names = 'subjectAltName=IP:127.0.0.1';
  const uses = 'extendedKeyUsage=serverAuth,clientAuth';
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  const out = ['-keyout', 'server.key', '-out', 'server.crt', '-subj', '/CN=bench', '-days', '2'];
  try {
    const args = ['req', '-x509', ...key, ...out, '-addext', names, '-addext', uses];
    execFileSync('openssl', args, { cwd: folder, stdio: 'ignore' });
    copyFileSync(join(folder, 'server.crt'), join(folder, 'ca.crt'));
    return folder;
  } catch {
    rmSync(folder, { recursive: true, force: true });
    return undefined;
  }
}

type Transports = ReadonlyMap<string, Peers>;

async function openAll(context: RunContext, certs: string | undefined): Promise<Transports> {
  const read = (file: string): string => readFileSync(join(certs ?? '', file), 'utf8');
  const all = new Map<string, Peers>([['MessagePort', await portPeers()]]);
  const none = { certificate: undefined };
  all.set('net', await socketPeers({ ...none, isCorked: true }));
  all.set(UNCORKED, await socketPeers({ ...none, isCorked: false }));
  all.set('gateway', await gatewayPeers(undefined));
  if (certs === undefined) {
    context.progress('TLS skipped: openssl is needed to create certificates');
    return all;
  }
  const certificate = { cert: read('server.crt'), key: read('server.key') };
  all.set('tls', await socketPeers({ certificate, isCorked: true }));
  all.set('gateway with TLS', await gatewayPeers(certs));
  return all;
}

interface Cost {
  readonly seconds: number;
  /** The CPU time of this process, which includes the threads of both peers. */
  readonly processorSeconds: number;
}

/** Returns each transport's median cost for one part of a load. */
async function costsOf(
  transports: Transports,
  load: Omit<LoadSpec, 'targets'>,
  warmUp: number,
): Promise<ReadonlyMap<string, Cost>> {
  const parts = new Map([...transports.keys()].map((name) => [name, [] as Cost[]] as const));
  for (let part = 0; part <= PARTS; part++) {
    for (const [name, peers] of transports) {
      const before = process.cpuUsage();
      const started = performance.now();
      await peers.run(part === 0 ? { ...load, messageCount: warmUp } : load);
      const seconds = (performance.now() - started) / 1000;
      const { user, system } = process.cpuUsage(before);
      const cost = { seconds, processorSeconds: (user + system) / 1e6 };
      if (part > 0) parts.get(name)?.push(cost);
    }
  }
  const median = (costs: readonly Cost[], of: keyof Cost): number =>
    summarise(costs.map((cost) => cost[of])).median;
  const costs = [...parts].map(([name, all]) => {
    const [seconds, processorSeconds] = [median(all, 'seconds'), median(all, 'processorSeconds')];
    return [name, { seconds, processorSeconds }] as const;
  });
  return new Map(costs);
}

async function measure(context: RunContext, transports: Transports): Promise<Row[]> {
  const rows: Row[] = [];
  for (const { name: size, sizeBytes, ackEvery, share } of SIZES) {
    context.signal.throwIfAborted();
    const pings = Math.ceil((context.option('pings') * Math.max(share, 1 / 50)) / PARTS);
    const ping = { messageCount: pings, sizeBytes, kind: 'ping' } as const;
    const warmUp = Math.ceil(WARM_UP_PINGS * Math.max(share, 1 / 50));
    const pinged = new Map([...transports].filter(([name]) => name !== UNCORKED));
    for (const [name, { seconds }] of await costsOf(pinged, ping, warmUp)) {
      rows.push({
        name: `${name}, round trip, ${size}`,
        cell: { case: `${name}, ${size}`, column: 'round trip' },
        unit: 'µs',
        value: (seconds / pings) * 1e6,
      });
    }
    context.signal.throwIfAborted();
    const count = Math.ceil((context.option('messages') * share) / PARTS / ackEvery) * ackEvery;
    const flood = { messageCount: count, sizeBytes, kind: 'flood', ackEvery } as const;
    for (const [name, cost] of await costsOf(transports, flood, count)) {
      const plot = { plot: 'flood', series: name, x: sizeBytes };
      const value = count / cost.seconds;
      rows.push({ name: `${name}, ${size}`, unit: 'messages/s', value, plot });
      const micros = (cost.processorSeconds / count) * 1e6;
      rows.push({
        name: `${name}, processor, ${size}`,
        cell: { case: `${name}, ${size}`, column: 'CPU' },
        unit: 'µs a message',
        value: micros,
      });
    }
  }
  return rows;
}

const FLOOD_PLOT: PlotSpec = {
  name: 'flood',
  title: 'Messages from one server to another on one machine',
  xLabel: 'bytes per message',
  yLabel: 'messages/s',
  xScale: 'log',
  yScale: 'log',
};

export const serversBenchmark: Benchmark = {
  name: 'servers',
  description:
    'throughput and round trip between servers, compared with MessagePort, sockets and TLS',
  options: [
    {
      name: 'messages',
      unit: 'messages',
      value: 400_000,
      quick: 100_000,
      description: 'small messages per throughput test; 1/400 as many at 1 MiB',
    },
    {
      name: 'pings',
      unit: 'round trips',
      value: 20_000,
      quick: 5_000,
      description: 'sequential round trips of small messages; 1/50 as many at 1 MiB',
    },
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  plots: [FLOOD_PLOT],
  comparisons: [
    { of: 'gateway, processor, 100 B', to: 'net, processor, 100 B' },
    { of: 'gateway, processor, 1 KiB', to: 'net, processor, 1 KiB' },
    { of: 'gateway, processor, 1 MiB', to: 'net, processor, 1 MiB' },
  ],
  configuration: () => ({
    window: 'eight acknowledgements; two threads a transport, gateways four',
  }),
  async run(context) {
    const certs = makeCertificates();
    const transports = await openAll(context, certs);
    try {
      return await measure(context, transports);
    } finally {
      for (const peers of transports.values()) await peers.close();
      if (certs !== undefined) rmSync(certs, { recursive: true, force: true });
    }
  },
};
