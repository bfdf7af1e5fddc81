/**
 * Measures the time from starting a server to its first reply, by number of stored keys. It
 * compares `conclave serve` (default settings, after a clean shutdown) with Redis using its
 * append-only file on the same disk.
 */

import type { ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Benchmark, Comparison, Row, RunContext } from './framework/benchmark.js';
import { VALUE_SIZE_OPTION } from './framework/options.js';
import { fillKeys } from './peers/fill-keys.js';
import { ask } from './peers/resp-ask.js';
import { isInstalled } from './systems/installed.js';
import { freePorts, Sandbox, stop } from './systems/sandbox.js';

const MAIN = fileURLToPath(new URL('../src/cli/main.js', import.meta.url));
const SIZES = [0, 100_000, 1_000_000] as const;
const RETRY_MS = 5;
const READY_MS_MAX = 120_000;

interface Server {
  readonly name: string;
  readonly command: string;
  args(port: number, directory: string): readonly string[];
}

const CONCLAVE: Server = {
  name: 'conclave serve',
  command: process.execPath,
  args: (port, directory) => {
    return [MAIN, 'serve', '--port', String(port), '--http-port', '0', '--data', directory];
  },
};

const REDIS: Server = {
  name: 'redis',
  command: 'redis-server',
  args: (port, directory) => {
    const log = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''];
    return ['--port', String(port), '--dir', directory, ...log];
  },
};

/** Starts a server and measures the seconds until it answers a read. */
async function start(
  sandbox: Sandbox,
  command: readonly string[],
  port: number,
): Promise<{ readonly child: ChildProcess; readonly seconds: number }> {
  const startedMs = performance.now();
  const child = sandbox.spawn(command);
  while (!(await ask(port, ['GET', 'ready']).catch(() => '')).startsWith('$')) {
    if (child.exitCode !== null || performance.now() > startedMs + READY_MS_MAX) {
      throw new Error(`${command[0]} did not start (exit ${child.exitCode})`);
    }
    await sleep(RETRY_MS, undefined, { signal: sandbox.signal });
  }
  return { child, seconds: (performance.now() - startedMs) / 1000 };
}

function measureServer(server: Server, keys: number, context: RunContext): Promise<Row[]> {
  return Sandbox.run(context.signal, async (sandbox) => {
    const label = `${server.name}, ${keys} keys`;
    const [port] = (await freePorts(1)) as [number];
    const command = [server.command, ...server.args(port, sandbox.directory())];
    context.progress(`${label}: filling`);
    const { child } = await start(sandbox, command, port);
    await fillKeys({ port, keys, sizeBytes: context.option('size'), signal: context.signal });
    await stop(child, 'SIGTERM');
    const { seconds } = await start(sandbox, command, port);
    const cell = { case: `${keys.toLocaleString('en-US')} keys`, column: server.name };
    return [{ name: label, unit: 's', value: seconds, cell }];
  });
}

function sizesOf({ quick, option }: RunContext): readonly number[] {
  const keys = option('keys');
  if (keys >= 0) return [keys];
  return quick ? SIZES.slice(0, 2) : SIZES;
}

export const restart: Benchmark = {
  name: 'restart',
  description: 'time from server start to first reply, by number of keys, compared with Redis',
  options: [
    {
      name: 'keys',
      unit: 'keys',
      value: -1,
      automatic: '0, 100,000 and, in a full run, 1,000,000',
      description: 'keys in the store',
    },
    VALUE_SIZE_OPTION,
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  rivalries: [{ ours: CONCLAVE.name, rivals: [REDIS.name], better: { s: 'lower' } }],
  comparisons: (context) => {
    if (!isInstalled('redis-server')) return [];
    return sizesOf(context).map((keys): Comparison => {
      return { of: `${CONCLAVE.name}, ${keys} keys`, to: `${REDIS.name}, ${keys} keys` };
    });
  },
  async run(context) {
    const servers = isInstalled('redis-server') ? [CONCLAVE, REDIS] : [CONCLAVE];
    const rows: Row[] = [];
    for (const keys of sizesOf(context)) {
      for (const server of servers) rows.push(...(await measureServer(server, keys, context)));
    }
    return rows;
  },
};
