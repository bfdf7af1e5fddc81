/**
 * Measures backup and restore with the real commands: their duration and memory, and the latency of
 * clients that write during a backup.
 */
import { rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Benchmark, cellRow, type Row, type RunContext } from './framework/benchmark.js';
import { percentile } from './framework/statistics.js';
import { connectResp } from './load/resp-connection.js';
import { fillKeys } from './peers/fill-keys.js';
import { ask } from './peers/resp-ask.js';
import { measureProcess } from './process-tree.js';
import { freePorts, Sandbox, stop } from './systems/sandbox.js';

const MAIN = fileURLToPath(new URL('../src/cli/main.js', import.meta.url));
const RETRY_MS = 10;
const READY_MS_MAX = 120_000;
const WARM_UP_MS = 1_000;

/** Starts a server, and calls `use` once it answers. The server is killed afterwards. */
async function withServer<T>(
  sandbox: Sandbox,
  dataDir: string,
  use: (port: number) => Promise<T>,
): Promise<T> {
  const [port] = (await freePorts(1)) as [number];
  const words = [MAIN, 'serve', '--port', `${port}`, '--no-http', '--data', dataDir];
  const child = sandbox.spawn([process.execPath, ...words]);
  try {
    const endMs = performance.now() + READY_MS_MAX;
    while (!(await ask(port, ['GET', 'ready']).catch(() => '')).startsWith('$')) {
      if (child.exitCode !== null || performance.now() > endMs) {
        throw new Error(`conclave serve did not start (exit ${child.exitCode})`);
      }
      await sleep(RETRY_MS, undefined, { signal: sandbox.signal });
    }
    return await use(port);
  } finally {
    await stop(child, 'SIGKILL');
  }
}

/** Clients overwrite existing keys, one request at a time each, for as long as `work` takes. */
async function writesDuring(
  name: string,
  { port, context }: { readonly port: number; readonly context: RunContext },
  work: () => Promise<unknown>,
): Promise<Row[]> {
  const value = Buffer.alloc(context.option('size'), 'y');
  const latencies: number[] = [];
  let [count, isOver] = [0, false];
  const client = async (): Promise<void> => {
    const connection = connectResp(port);
    try {
      while (!isOver) {
        const key = `key:${`${(++count * 7919) % context.option('keys')}`.padStart(12, '0')}`;
        const sentMs = performance.now();
        const error = await new Promise((done) => connection.send(key, value, done));
        if (error !== undefined) throw error;
        latencies.push(performance.now() - sentMs);
      }
    } finally {
      connection.close();
    }
  };
  const startedMs = performance.now();
  const clients = Array.from({ length: context.option('clients') }, client);
  await Promise.all([work(), ...clients].map((it) => it.finally(() => (isOver = true))));
  const seconds = (performance.now() - startedMs) / 1000;
  latencies.sort((a, b) => a - b);
  return [
    cellRow(name, 'throughput', 'writes/s', latencies.length / seconds),
    cellRow(name, 'p50', 'ms', percentile(latencies, 0.5)),
    cellRow(name, 'p99', 'ms', percentile(latencies, 0.99)),
    cellRow(name, 'max', 'ms', percentile(latencies, 1)),
  ];
}

async function measure(sandbox: Sandbox, context: RunContext): Promise<Row[]> {
  const { signal, option } = context;
  const folder = sandbox.directory();
  const [file, restored] = [join(folder, 'backup'), join(folder, 'restored')];
  const rows: Row[] = [];
  const command = async (name: string, ...words: string[]): Promise<void> => {
    context.progress(name);
    const { seconds, peakMB } = await measureProcess(process.execPath, [MAIN, ...words], signal);
    rows.push(cellRow(name, 'time', 's', seconds), cellRow(name, 'memory', 'MB', peakMB));
  };
  const latencies = await withServer(sandbox, join(folder, 'data'), async (port) => {
    context.progress('filling');
    await fillKeys({ port, keys: option('keys'), sizeBytes: option('size'), signal });
    // A snapshot now keeps the replicas from taking one during a measurement.
    await ask(port, ['CONCLAVE.ADMIN', 'snapshot', '1']);
    const backup = ['admin', 'backup', file, '--port', `${port}`];
    const load = { port, context };
    await command('backup, idle store', ...backup);
    rmSync(file);
    await writesDuring('warm-up', load, () => sleep(WARM_UP_MS));
    return [
      ...(await writesDuring('clients alone', load, () => sleep(1000 * option('seconds')))),
      ...(await writesDuring('clients during a backup', load, () =>
        command('backup, busy store', ...backup),
      )),
    ];
  });
  await command('restore --verify', 'restore', file, '--verify');
  await command('restore', 'restore', file, '--data', restored);
  const startedMs = performance.now();
  await withServer(sandbox, restored, async (port) => {
    rows.push(
      cellRow('first start after restore', 'time', 's', (performance.now() - startedMs) / 1000),
    );
    const count = await ask(port, ['DBSIZE']);
    if (count !== `:${option('keys')}\r\n`) throw new Error(`DBSIZE is ${count} after the restore`);
  });
  const size = { name: 'file size', unit: 'MB', value: statSync(file).size / 1e6, isDetail: true };
  return [...rows, ...latencies, size];
}

export const backupBenchmark: Benchmark = {
  name: 'backup',
  description: "backup and restore of a million keys, and the effect on clients' latency",
  options: [
    {
      name: 'keys',
      unit: 'keys',
      value: 1_000_000,
      quick: 50_000,
      range: [1, 1e8],
      description: 'keys in the store',
    },
    { name: 'size', unit: 'bytes', value: 100, range: [1, 1e6], description: 'value size' },
    {
      name: 'clients',
      unit: 'clients',
      value: 10,
      range: [1, 1000],
      description: 'clients that write',
    },
    {
      name: 'seconds',
      unit: 's',
      value: 4,
      quick: 1,
      range: [1, 600],
      description: 'duration of the load without a backup',
    },
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  comparisons: [{ of: 'clients during a backup, p99', to: 'clients alone, p99' }],
  notes: ({ option }) => [
    `One server with three replicas holds ${option('keys').toLocaleString('en-US')} keys of ` +
      `${option('size')} bytes, and ${option('clients')} clients write. Memory is the peak of ` +
      'the command. The backup file is on the same disk as the logs.',
  ],
  run: (context) => Sandbox.run(context.signal, (it) => measure(it, context)),
};
